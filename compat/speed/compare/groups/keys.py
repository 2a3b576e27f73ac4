"""The keys that several groups use, so that their clients meet."""

# A number, which every situation has a client increment.
COUNTER = "shared:counter"
HASH = "shared:hash"
# A sorted set that stays empty, on which idle workers wait.
MARKER = "shared:marker"
# The key of the `Queue` group, which other groups only name.
QUEUE = "shared:queue"
