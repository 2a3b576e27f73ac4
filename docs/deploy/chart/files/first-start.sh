#!/bin/bash
# The Job of `helm install`. Its arguments are `bootstrap` or `restore`, and the time until which it may begin.
#
# A hook cannot do this, because `--wait` runs hooks only after the nodes are ready. So the Job is among the objects of
# the first revision, which a rollback creates again. Helm has recorded a second revision by then. The time covers
# other tools that apply those objects, and a Helm that keeps its records elsewhere.
if [[ -e /etc/arakoon-later-revision/release ]] || ((EPOCHSECONDS > $2)); then
    echo "This is not the release's installation, so nothing was done."
    exit 0
fi
[[ $1 == bootstrap ]] && exec arakoon bootstrap

# While this pod is ready, the first node may restore.
: >/dev/shm/restore
echo "Waiting until the nodes serve the restored data."
until [[ $(timeout 10 arakoon member list 2>&1) == *"The cluster has"* ]]; do
    sleep 2
done
