# Compiles the agent and builds its image: docker build -t starling .
# scripts/image selects the files. It also builds this image from an existing program, without a container engine.
FROM docker.io/library/debian:12-slim AS build
WORKDIR /src
COPY --from=docker.io/mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY scripts scripts
RUN scripts/setup demo && apt-get install -y --no-install-recommends ca-certificates && scripts/install-gcc
COPY . .
RUN scripts/build --together -Ddebug=false -Dtests=false -Ddpdk=disabled -Dhttp=enabled agent/starling
RUN scripts/image --root build/agent/starling /image

FROM scratch
COPY --from=build /image/ /
USER 65532:65532
WORKDIR /var/lib/starling
ENV PATH=/usr/bin
EXPOSE 7946/tcp 7946/udp
STOPSIGNAL SIGINT
ENTRYPOINT ["/usr/bin/starling", "agent", "-rpc-addr=/run/starling/rpc", "-data-dir=/var/lib/starling"]
