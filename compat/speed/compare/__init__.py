"""The comparison of two programs in seeded situations; see `main.py`."""
