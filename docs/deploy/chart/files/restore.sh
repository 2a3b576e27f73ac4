#!/bin/bash
# Runs before a node starts. Its arguments are the first node, the host name of the installation's Job, and the
# options of `arakoon restore`.
#
# Empty nodes may as well have lost their volumes, and a restore would then go back in time unnoticed. So the first node
# begins one only when it is asked to: by the Job of `helm install`, or by a person.
first=$1 job=$2
shift 2

is_asked() { [[ -e /dev/shm/restore ]] || getent hosts "$job." >/dev/null; }

[[ $POD_NAME == "$first" && ! $(ls -A "/var/lib/arakoon/$POD_NAME" 2>/dev/null) ]] && until is_asked; do
    if [[ $(timeout 10 arakoon member list 2>&1) == *"The cluster has"* ]]; then
        echo "Nothing was restored, because the other nodes serve."
        exit 0
    fi
    [[ $has_told ]] || echo "This node is empty, and no cluster serves. If volumes are missing, attach them. To start" \
        "from the backup, run: kubectl --namespace $POD_NAMESPACE exec $POD_NAME -c restore -- touch /dev/shm/restore"
    has_told=true
    sleep 2
done
exec arakoon restore --first-start --config /etc/arakoon/cluster.toml --node "$POD_NAME" "$@"
