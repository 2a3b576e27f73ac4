"""The parts of `compat/redis/blocking`."""
