#!/bin/bash
# Runs before a node stops. If the release has shrunk and no hook has removed the members, it removes them while their
# pods still form a quorum. Its arguments are the domain of the nodes, and the size of the StatefulSet at the pod's start.
#
# The files of a stopping pod are not updated, so it learns the new size from the Service of the last wanted pod.
domain=$1 size=$2 group=${ARAKOON_NODE%-*}

address() { getent ahostsv4 "$1" | sed -n '1s/ .*//p'; }

# The Service has changed only just before the StatefulSet.
sleep 2
last=$(address "$group-last.${domain#*.}")
[[ $last ]] || exit 0
for ((wanted = 1; wanted < size; wanted++)); do
    [[ $(address "$group-$((wanted - 1)).$domain") == "$last" ]] && break
done
((wanted < size)) || exit 0
surplus="$group-[$wanted-$((size - 1))]"
# A single node has no witness.
((wanted > 1)) || surplus+="|$group-witness-0"

# Only a master can remove members, so without one the pod stops sooner.
deadline=12
while ((SECONDS < deadline)) && members=$(timeout 20 arakoon member list); do
    [[ $members == *"The cluster has"* ]] && deadline=60
    names=$(grep -Eo "^($surplus) " <<<"$members" | sort -r)
    [[ $names ]] || break
    for name in $names; do
        timeout 10 arakoon member remove "$name" --yes || sleep 1
    done
done
exit 0
