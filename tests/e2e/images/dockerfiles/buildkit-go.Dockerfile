# A compiled program: cache and bind mounts, a stage that nothing needs, and a result on scratch.
ARG VERSION=0
FROM --platform=$BUILDPLATFORM base:1 AS tools
ARG TARGETOS
ARG VERSION
WORKDIR /src

FROM tools AS build
RUN --mount=type=bind,source=src,target=. --mount=type=cache,target=/root/.cache \
    --mount=type=tmpfs,target=/tmp \
    mkdir /out && touch /root/.cache/object /tmp/scratch && \
    { cat main.js lib/*; echo "$TARGETOS $VERSION"; } >/out/app

FROM missing:1 AS test
RUN false

FROM scratch
COPY --from=build --chmod=755 --chown=65534:65534 /out/app /usr/bin/
COPY --from=build /etc/passwd /etc/group /etc/
USER 65534
ENTRYPOINT ["/usr/bin/app"]
