"""`compat/bench --store`: the starts, the space and the growth of one server."""
