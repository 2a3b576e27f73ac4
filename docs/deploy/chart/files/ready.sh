#!/bin/bash
# The readiness probe of a node. Its argument is the domain of the nodes.
#
# A StatefulSet replaces a pod only after all pods above it are ready, and /readyz needs a quorum. So an update could
# never repair a cluster whose nodes are all down. A new pod therefore also passes while it is certain that there is no
# master. The first pod never does, so whatever waits for all pods still waits for a cluster that serves.
domain=$1
# This directory lives as long as the pod. An emptyDir would make `kubectl drain` refuse the pod.
state=/dev/shm

# Prints the status line of a reply, or why there is none.
get() {
    exec 2>&1
    LC_ALL=C
    exec 3<>"/dev/tcp/$1/8000" || return
    printf 'GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' "$2" >&3
    read -r line <&3 && echo "$line"
}

not_ready() {
    : >$state/no-master
    echo "the node is not ready; its /readyz has the reason"
    exit 1
}

# A full disk must not hold up the update that makes room.
if [[ $(get 127.0.0.1 '/readyz?exclude=disk') == *" 200 "* ]]; then
    : >$state/was-ready
    exit 0
fi
[[ -e $state/was-ready || $ARAKOON_NODE == *-0 ]] && not_ready

# Nodes that run get this many seconds to elect a master.
patience=30
while IFS='"' read -r key name _; do
    [[ $key == "name = " ]] || continue
    case $(get "$name.$domain" /master) in
    *" 503 "*) ;;
    *"Connection refused"* | *"Name or service not known"*)
        # A pod that cannot reach itself knows nothing about the others.
        [[ $name == "$ARAKOON_NODE" ]] && not_ready
        [[ ${name%-*} == "${ARAKOON_NODE%-*}" && $name < $ARAKOON_NODE ]] && patience=0
        ;;
    *) not_ready ;;
    esac
done <"$ARAKOON_CONFIG"
[[ -s $state/no-master ]] || echo "$EPOCHSECONDS" >$state/no-master
((EPOCHSECONDS - $(<$state/no-master) >= patience))
