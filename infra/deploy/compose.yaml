# Runs three servers on one machine. See docs/operate/platforms.md for the steps.
name: verdict

x-server: &server
  image: verdict
  pull_policy: never # you build the image locally with `docker build`
  command: [server]
  restart: unless-stopped
  stop_grace_period: 30s # a server needs up to 20 seconds to hand over its leadership and its clients

x-environment: &environment
  VERDICT_SECRET: ${VERDICT_SECRET:?put the output of `verdict secret` into .env. If your group was created with make-group, set COMPOSE_FILE=compose.replicas.yaml instead. See docs/operate/platforms.md}
  VERDICT_PEERS: n1,n2,n3
  VERDICT_BACKUPS: /backup
  OTEL_METRICS_EXPORTER: ${OTEL_METRICS_EXPORTER:-}

services:
  # VERDICT_DATA_FOLDER tells commands in the container, such as `verdict group save`, where the store is.
  n1:
    <<: *server
    environment: { <<: *environment, VERDICT_NAME: n1, VERDICT_DATA_FOLDER: /data/n1 }
    volumes: ["n1:/data", "backup:/backup"]
    ports: ["127.0.0.1:4222:4222", "127.0.0.1:8081:8081"]
  n2:
    <<: *server
    environment: { <<: *environment, VERDICT_NAME: n2, VERDICT_DATA_FOLDER: /data/n2 }
    volumes: ["n2:/data", "backup:/backup"]
    ports: ["127.0.0.1:4224:4222", "127.0.0.1:8082:8081"]
  n3:
    <<: *server
    environment: { <<: *environment, VERDICT_NAME: n3, VERDICT_DATA_FOLDER: /data/n3 }
    volumes: ["n3:/data", "backup:/backup"]
    ports: ["127.0.0.1:4226:4222", "127.0.0.1:8083:8081"]

  # A database for your services. The servers do not need it, so start it with `docker compose up --detach postgres`.
  postgres:
    image: postgres:18
    profiles: [postgres]
    command: [postgres, -c, max_prepared_transactions=300, -c, max_connections=200]
    environment:
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:-}
    volumes: ["postgres:/var/lib/postgresql"]
    ports: ["127.0.0.1:5432:5432"]
    restart: unless-stopped

volumes: { n1: {}, n2: {}, n3: {}, backup: {}, postgres: {} }
