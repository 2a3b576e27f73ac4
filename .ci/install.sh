# shellcheck shell=sh
# Installs what the suites beyond `cargo test` need, and exports the variables that name those programs. The
# other scripts source this file from the repository's root.
#
# Only root can install Debian's packages. For another user, the tests that need a missing one report a skip.

missing=""
need() { command -v "$1" >/dev/null || missing="$missing $2"; }
need_package() { dpkg-query -W -f '${db:Status-Abbrev}' "$1" 2>/dev/null | grep -q '^ii' || missing="$missing $1"; }
# Installing the package with promtool would start a Prometheus server, so it is only unpacked.
prometheus="${CARGO_TARGET_DIR:-$PWD/target}/prometheus"
PATH="$PATH:$prometheus/usr/bin"

if [ "$(id -u)" = 0 ]; then
    # The reference for replies, and a client.
    need redis-server redis-server
    need redis-cli redis-tools
    # The chaos runner, and the tests of clocks, disks and certificates.
    need ip iproute2
    need nft nftables
    need faketime faketime
    need mkfs.ext4 e2fsprogs
    need openssl openssl
    # compat/run and compat/shard.
    need prometheus-redis-exporter prometheus-redis-exporter
    need haproxy haproxy
    need php php-cli
    need nutcracker nutcracker
    for package in php-predis golang-go golang-gopkg-redis.v5-dev golang-github-gomodule-redigo-dev \
        golang-github-mna-redisc-dev golang-github-fzambia-sentinel-dev; do
        need_package "$package"
    done
    # compat/monitoring.
    need chromium-headless-shell chromium-headless-shell
    # compat/packages.
    need dpkg-shlibdeps dpkg-dev
    need adduser adduser
    need curl curl
    need systemd-analyze systemd
    python3 -c 'import yaml' 2>/dev/null || missing="$missing python3-yaml"

    if [ -n "$missing" ] || ! command -v promtool >/dev/null; then
        apt-get update -qq
    fi
    if [ -n "$missing" ]; then
        # shellcheck disable=SC2086 # several packages
        DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing
    fi
    if ! command -v promtool >/dev/null; then
        mkdir -p "$prometheus"
        (cd "$prometheus" && apt-get download -qq prometheus && dpkg-deb -x prometheus_*.deb . && rm prometheus_*.deb)
    fi
fi
if ! command -v redis-server >/dev/null || ! command -v redis-cli >/dev/null; then
    echo "redis-server or redis-cli is missing. Install Debian's package redis-server, or run only cargo test." >&2
    exit 1
fi

# Exports the variable $1 with the path $2, unless that is empty. A test reports a server that is missing.
name_server() { [ -z "$2" ] || export "$1=$2"; }
redis_7_0() { redis-server --version | grep -q ' v=7\.0\.' && command -v redis-server; }
name_server ARAKOON_REDIS_7_0 "${ARAKOON_REDIS_7_0:-$(redis_7_0 || true)}"
name_server ARAKOON_REDIS_7_2 "${ARAKOON_REDIS_7_2:-$(.ci/find-server redis-7.2 || true)}"
name_server ARAKOON_REDIS_8 "${ARAKOON_REDIS_8:-$(.ci/find-server redis-8 || true)}"
name_server ARAKOON_VALKEY "${ARAKOON_VALKEY:-$(.ci/find-server valkey || true)}"
name_server ARAKOON_MINIO "${ARAKOON_MINIO:-$(.ci/find-server minio || true)}"
