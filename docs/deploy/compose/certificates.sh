#!/bin/bash
# Runs before the nodes of compose.yaml start, and writes their missing certificates into the volume that they share.
config=/etc/arakoon/cluster.toml dir=/var/lib/arakoon

# Nodes that run before there are certificates do not use TLS.
if [[ ! -e $dir/ca-peer.crt ]] && grep -Eq '^peers = "(dial|require)"' $config; then
    for node in n1 n2 n3; do
        timeout 2 bash -c ": </dev/tcp/$node/4000" 2>/dev/null || continue
        echo "$node runs without TLS, so a node that demands it would be cut off. No data was changed. Take the steps" \
            "in docs/operate/containers.md#upgrade-compose, or stop all nodes first with: docker compose stop" >&2
        exit 1
    done
fi
exec arakoon tls init --config $config --dir $dir --days 3650
