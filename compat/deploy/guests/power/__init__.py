"""The parts of `compat/deploy/power-cuts`.

A scenario (`scenarios.py`) runs the node n1 or a tool in a guest (`guest.py`), whose disk records every write and
flush (`disk.py`). `replay.py` then builds the disk as a power cut would have left it, and the scenario starts the
cluster from it on the host (`nodes.py`). The ledger (`ledger.py`) knows what that cluster must hold.
"""
