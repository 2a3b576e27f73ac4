#!/bin/bash
# Runs before a node starts, and adds it to a running cluster if no hook has done so. It never keeps the node from
# starting, and without --yes it removes no member.
#
# A single node takes members only once its own config lists them, and a kubelet can take two minutes to update that.
while ((SECONDS < 180)) && timeout 10 arakoon status >/dev/null && members=$(timeout 10 arakoon member list); do
    grep -q "^$POD_NAME " <<<"$members" && break
    timeout 60 arakoon member sync "$ARAKOON_CONFIG" </dev/null && break
    sleep 2
done
exit 0
