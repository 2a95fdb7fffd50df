# Build in the unpacked release archive: docker build --tag yunbase:local --file container/Dockerfile .
# Optional arguments, each given as in --build-arg APT_MIRROR=http://mirror.example.com:
#   BASE           the Debian image, which may be in another registry
#   APT_MIRROR     replaces the server in apt's sources. Use HTTP: the image has no CA certificates yet, and apt checks signatures.
#   NPM_REGISTRY   the npm registry, which is used only if the archive has no function runtime
ARG BASE=debian:12-slim

FROM $BASE AS base
ARG APT_MIRROR
# Debian's archive keeps only the current version of a package, so versions are not pinned.
# hadolint ignore=DL3008
RUN if [ -n "$APT_MIRROR" ]; then \
        find /etc/apt -type f -path '/etc/apt/sources.list*' -exec sed -i "s|http://[^/ ]*|${APT_MIRROR%/}|" {} +; \
    fi \
    && apt-get update && apt-get install --yes --no-install-recommends ca-certificates curl libatomic1 libstdc++6 tini \
    && rm -rf /var/lib/apt/lists/*

FROM base AS runtime
ARG NPM_REGISTRY
COPY bin/yunbase /usr/bin/
COPY lib/yunbase /opt/yunbase
# hadolint ignore=DL3008,DL3009
RUN if [ ! -d /opt/yunbase/functions-runtime ]; then \
        apt-get update && apt-get install --yes --no-install-recommends npm \
        && env ${NPM_REGISTRY:+"npm_config_registry=$NPM_REGISTRY"} yunbase fn setup --dir /opt/yunbase/functions-runtime; \
    fi

FROM base
RUN groupadd --gid 7600 yunbase \
    && useradd --uid 7600 --gid 7600 --home-dir /var/lib/yunbase --shell /usr/sbin/nologin yunbase \
    && install -d -o yunbase -g yunbase -m 700 /var/lib/yunbase
COPY --from=runtime /opt/yunbase/functions-runtime /opt/yunbase/functions-runtime
COPY bin/yunbase container/yunbase-node /usr/bin/

ENV YUNBASE_DATA_DIR=/var/lib/yunbase \
    YUNBASE_FUNCTIONS_RUNTIME=/opt/yunbase/functions-runtime \
    YUNBASE_HTTP_ADDRESS=0.0.0.0:7600 \
    YUNBASE_PEER_ADDRESS=0.0.0.0:7601 \
    YUNBASE_S3_ADDRESS=0.0.0.0:7602 \
    YUNBASE_TARGET=http://127.0.0.1:7600
USER 7600:7600
VOLUME /var/lib/yunbase
EXPOSE 7600 7601 7602
HEALTHCHECK --interval=10s --timeout=5s CMD ["yunbase-node", "ready"]
# tini collects the processes that a killed function leaves behind.
ENTRYPOINT ["tini", "--"]
CMD ["yunbase-node", "run"]
