# A machine of this example. serf-ts, the user-data and the handlers come from this clone, as a volume.
FROM node:26-bookworm-slim
RUN apt-get update && \
    apt-get install -y --no-install-recommends busybox-static curl docker-registry git podman runc && \
    rm -rf /var/lib/apt/lists/*
