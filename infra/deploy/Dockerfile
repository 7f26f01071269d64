# An image that runs the `verdict` command. With a secret and no command, it starts a server. To build it, run
# this in a clone:
#   npm run pack && docker build --file infra/deploy/Dockerfile --tag verdict .
# The file needs neither BuildKit nor a recent builder.
FROM node:26-bookworm-slim AS install

COPY package.json packed/ /source/
COPY infra/deploy/entrypoint.sh /source/
WORKDIR /opt/verdict
# Installs the tarball of this clone's version, because packed/ may also hold other versions. OpenTelemetry is loaded
# only if an OTEL_* variable is set.
RUN npm install --prefix /opt/verdict --ignore-scripts --no-audit --no-fund --cache /tmp/npm \
      "/source/verdict-$(node -p 'require("/source/package.json").version').tgz" \
      @opentelemetry/sdk-node @opentelemetry/resources @opentelemetry/instrumentation-runtime-node \
    && install --mode 755 /source/entrypoint.sh entrypoint.sh

FROM node:26-bookworm-slim

# `verdict server` starts this program. It is linked statically, so it also runs on Debian.
COPY --from=nats:2.15-alpine /usr/local/bin/nats-server /usr/local/bin/nats-server

COPY --from=install /opt/verdict /opt/verdict
WORKDIR /opt/verdict
RUN install --directory --owner node --group node /data /backup
ENV PATH=/opt/verdict/node_modules/.bin:$PATH

# Mount a volume at /data. It holds the group's manifest, and the store in a folder with the name of the server.
# `::` listens on all IPv6 and IPv4 addresses.
ENV VERDICT_DATA=/data \
    VERDICT_GROUP_FILE=/data/manifest.json \
    VERDICT_HTTP_HOST=:: \
    VERDICT_HTTP_PORT=8081 \
    OTEL_EXPORTER_PROMETHEUS_HOST=::
# Services connect to 4222, and the other servers to 4223.
EXPOSE 4222 4223 8081

# This is the user `node`. Kubernetes needs a numeric id to verify that it is not root.
USER 1000:1000
ENTRYPOINT ["/opt/verdict/entrypoint.sh"]

# Docker only displays the health status. Swarm restarts unhealthy containers, which does not help a group that has lost
# its majority, so check /livez there instead.
# The check uses only the shell, because starting Node takes a quarter of a second of CPU time.
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s --retries=6 \
  CMD ["bash", "-c", "exec 3<>/dev/tcp/localhost/$VERDICT_HTTP_PORT; printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' >&3; read -r _ code _ <&3; [ \"$code\" = 200 ]"]
