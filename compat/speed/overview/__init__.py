"""`compat/bench --overview`: the main tables of the manual and the chart of the README, in twelve minutes."""
