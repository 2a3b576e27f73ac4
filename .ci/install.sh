# shellcheck shell=sh
# Installs what the suites beyond `cargo test` need, and exports the variables that name those programs. The
# other scripts source this file from the repository's root.
#
# Only root can install Debian's packages. For another user, the tests that need a missing one report a skip.

# Installing the package with promtool would start a Prometheus server, so it is only unpacked.
prometheus="${CARGO_TARGET_DIR:-$PWD/target}/prometheus"
PATH="$PATH:$prometheus/usr/bin"

if [ "$(id -u)" = 0 ]; then
    # The reference for replies, and the tests of clocks, disks, certificates and chaos.
    needed="redis-server redis-cli=redis-tools faketime mkfs.ext4=e2fsprogs openssl ip=iproute2 nft=nftables"
    # The linters, compat/run and compat/shard.
    needed="$needed pgrep=procps npm prometheus-redis-exporter haproxy nutcracker php=php-cli go=golang-go"
    python3 -c 'import ensurepip' 2>/dev/null || needed="$needed /usr/share/doc/python3-venv=python3-venv"
    needed="$needed /usr/share/php/Predis=php-predis"
    libraries=/usr/share/gocode/src
    needed="$needed $libraries/gopkg.in/redis.v5=golang-gopkg-redis.v5-dev"
    needed="$needed $libraries/github.com/gomodule/redigo=golang-github-gomodule-redigo-dev"
    needed="$needed $libraries/github.com/mna/redisc=golang-github-mna-redisc-dev"
    needed="$needed $libraries/github.com/FZambia/sentinel=golang-github-fzambia-sentinel-dev"
    # compat/deploy/monitoring and compat/deploy/packages.
    needed="$needed chromium-headless-shell dpkg-shlibdeps=dpkg-dev adduser curl socat systemd-analyze=systemd"
    python3 -c 'import yaml' 2>/dev/null || needed="$needed /usr/lib/python3/dist-packages/yaml=python3-yaml"
    # shellcheck disable=SC2086 # several words
    .ci/require $needed

    if ! command -v promtool >/dev/null; then
        mkdir -p "$prometheus"
        apt-get update -qq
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
