#!/bin/bash
# Runs before a node starts, and adds it to a running cluster if no hook has done so. It never keeps the node from
# starting, and without --yes it removes no member.
if timeout 10 arakoon status >/dev/null && members=$(timeout 10 arakoon member list); then
    grep -q "^$POD_NAME " <<<"$members" || timeout 60 arakoon member sync "$ARAKOON_CONFIG" </dev/null
fi
exit 0
