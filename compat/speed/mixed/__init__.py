"""An application's load on more data than memory. `main.py` has the usage."""
