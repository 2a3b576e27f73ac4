# The image of an Arakoon node. docs/operate/containers.md explains how to run it.
FROM rust:1.100-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo build --locked --profile dist --bin arakoon \
    && strip --strip-debug -o /arakoon target/dist/arakoon \
    && docs/deploy/debian/third-party-licenses >/third-party-licenses

# `--target redis` takes the place of Redis' official image; see docs/replace-redis.md.
FROM debian:bookworm-slim AS redis
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build /arakoon /usr/local/bin/arakoon
COPY --from=build /third-party-licenses /usr/share/doc/arakoon/third-party-licenses
# The ids are those of the official image, so that its volumes fit. Debian keeps no older versions to pin.
# hadolint ignore=DL3008
RUN groupadd --system --gid 999 redis \
    && useradd --system --uid 999 --gid 999 --no-log-init --home-dir /data --shell /usr/sbin/nologin redis \
    && install -d -o 999 -g 999 /data \
    && apt-get update \
    && apt-get install --yes --no-install-recommends redis-tools \
    && rm -rf /var/lib/apt/lists/* \
    && ln -s arakoon /usr/local/bin/redis-server \
    && ln -s arakoon /usr/local/bin/valkey-server \
    && ln -s /usr/bin/redis-cli /usr/local/bin/redis-cli \
    && ln -s /usr/bin/redis-cli /usr/local/bin/valkey-cli
COPY docs/deploy/redis-entrypoint /usr/local/bin/docker-entrypoint.sh
ENV ARAKOON_PROTECTED_MODE=no
WORKDIR /data
VOLUME /data
EXPOSE 6379
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["redis-server"]

# The last stage is the default.
FROM debian:bookworm-slim
# The public authorities let `arakoon import` verify a hosted Redis.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build /arakoon /usr/local/bin/arakoon
COPY --from=build /third-party-licenses /usr/share/doc/arakoon/third-party-licenses
RUN groupadd --gid 10001 arakoon \
    && useradd --uid 10001 --gid 10001 --no-log-init --home-dir /var/lib/arakoon --shell /usr/sbin/nologin arakoon \
    && install -d -o 10001 -g 10001 -m 770 /var/lib/arakoon
# Kubernetes can verify runAsNonRoot only for a number.
USER 10001:10001
WORKDIR /var/lib/arakoon
VOLUME /var/lib/arakoon
# With this, a standalone node finds the volume's data although its arguments replace CMD, and reads ARAKOON_PASSWORD.
ENV ARAKOON_IMAGE_DIR=/var/lib/arakoon/single
# The ports for clients, for other nodes, for the proxy, and for probes and metrics.
EXPOSE 4000 4500 6379 8000
ENTRYPOINT ["arakoon"]
CMD ["serve", "--bind", "0.0.0.0", "--http", "0.0.0.0:8000", "--dir", "/var/lib/arakoon/single"]
