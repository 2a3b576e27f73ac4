"""A load at a fixed rate on servers with limited disks and memory. `main.py` has the usage."""
