# From the repository root: docker build -f deploy/kubernetes/Dockerfile -t fencepost .
FROM rust:1-bookworm AS build
COPY . /src
RUN cargo install --locked --profile dist --path /src --root /opt/fencepost

FROM debian:bookworm-slim
COPY --from=build /opt/fencepost/bin/fencepost /usr/local/bin/
USER 65532:65532
ENTRYPOINT ["fencepost"]
