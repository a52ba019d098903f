# An image with dunlind, the tools and the libraries they load. See docs/start/install.md.

# Debian 12 or 13: the programs are built there, and the libraries are taken from there.
ARG BASE=debian:13-slim

FROM ${BASE} AS tools
COPY scripts/toolchain /tools/
COPY scripts/lib/packages.sh scripts/lib/toolchain.sh /tools/lib/
ENV PATH=/opt/toolchain/bin:/usr/sbin:/usr/bin:/sbin:/bin
RUN bash /tools/toolchain --prefix /opt/toolchain gcc cmake python && \
    bash -ec '. /tools/lib/packages.sh; packages_ensure "${packages_build[@]}" busybox' && \
    apt-get clean

FROM tools AS build
WORKDIR /src
COPY . .
# The default image has a corrected librdkafka, and the Kafka epochs of the Debian package. With a BASE of your own,
# it has that system's librdkafka as it is, like a build from source.
ARG BASE=default
ENV CCACHE_DIR=/ccache
# Of .git only the references are copied. With these two folders git can name the commit for --version.
RUN --mount=type=cache,id=dunlin-ccache,target=/ccache \
    mkdir -p .git/objects .git/refs && \
    if [ "$BASE" = default ]; then \
        deploy/release/librdkafka --replace && cmake --preset release -DDUN_KAFKA_TOPIC_IDS=OFF; \
    fi && \
    scripts/quickstart --build-only && \
    deploy/container/collect build/release /rootfs && \
    mkdir /empty && rm -rf build

FROM scratch
LABEL org.opencontainers.image.title="Dunlin" \
      org.opencontainers.image.description="Real-time messaging cluster" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build /rootfs /
# For store.dir. A new volume takes the owner of its mount point.
COPY --from=build --chown=65532:65532 /empty /var/lib/dunlin
ENV PATH=/usr/bin
USER 65532:65532
# Clients, gossip, replication, admin.
EXPOSE 8000 7946 7947 7948
# Liveness, not readiness: some orchestrators restart an unhealthy container, and a peer that only waits
# for the others would lose the messages it holds.
HEALTHCHECK --interval=5s --timeout=3s --start-period=10s \
    CMD ["wget", "-q", "-Y", "off", "-O", "-", "http://127.0.0.1:7948/healthz"]
ENTRYPOINT ["dunlind"]
