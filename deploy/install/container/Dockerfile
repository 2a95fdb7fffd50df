# Build in the unpacked release archive: docker build --tag yunbase:local --file container/Dockerfile .
ARG BASE=debian:12-slim

FROM $BASE AS runtime
# Debian's archive keeps only the current version of a package, so versions are not pinned.
# hadolint ignore=DL3008
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates npm && rm -rf /var/lib/apt/lists/*
COPY bin/yunbase /usr/bin/
RUN yunbase fn setup --dir /opt/yunbase/functions-runtime

FROM $BASE
# hadolint ignore=DL3008
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates curl libstdc++6 tini \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 7600 yunbase \
    && useradd --uid 7600 --gid 7600 --home-dir /var/lib/yunbase --shell /usr/sbin/nologin yunbase \
    && install -d -o yunbase -g yunbase -m 700 /var/lib/yunbase
COPY --from=runtime /opt/yunbase /opt/yunbase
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
