# Runs three `verdict replica` processes, a separate NATS and PostgreSQL on one machine. See replicas.md for the steps.
name: verdict

x-replica: &replica
  pull_policy: never # you build the image locally with `docker build`
  depends_on: [nats]
  restart: unless-stopped
  stop_grace_period: 20s # a replica needs up to 12 seconds to hand over the leadership and close its store

x-environment: &environment
  VERDICT_NATS_URL: nats://nats:4222
  VERDICT_OWNER: replica # the name under which commands in the container send requests
  OTEL_METRICS_EXPORTER: ${OTEL_METRICS_EXPORTER:-}

services:
  # Each replica uses a separate image tag. With a shared tag, `up` would restart all replicas at once after a build.
  n1:
    <<: *replica
    image: verdict:n1
    environment: &n1
      <<: *environment
      VERDICT_REPLICA: n1
      VERDICT_DATA_FOLDER: /data/n1
      VERDICT_NATS_USER: main-n1
      VERDICT_NATS_PASSWORD: ${NATS_PASSWORD_MAIN_N1:-}
    volumes: ["n1:/data", "backup:/backup"]
    ports: ["127.0.0.1:8081:8081"]
  n2:
    <<: *replica
    image: verdict:n2
    environment:
      <<: *environment
      VERDICT_REPLICA: n2
      VERDICT_DATA_FOLDER: /data/n2
      VERDICT_NATS_USER: main-n2
      VERDICT_NATS_PASSWORD: ${NATS_PASSWORD_MAIN_N2:-}
    volumes: ["n2:/data", "backup:/backup"]
    ports: ["127.0.0.1:8082:8081"]
  n3:
    <<: *replica
    image: verdict:n3
    environment:
      <<: *environment
      VERDICT_REPLICA: n3
      VERDICT_DATA_FOLDER: /data/n3
      VERDICT_NATS_USER: main-n3
      VERDICT_NATS_PASSWORD: ${NATS_PASSWORD_MAIN_N3:-}
    volumes: ["n3:/data", "backup:/backup"]
    ports: ["127.0.0.1:8083:8081"]

  # Creates the stores. Run it manually, once. `up` skips it, because a replica that lost its volume and got a new store
  # could vote twice (rule R15).
  make-group:
    image: verdict
    pull_policy: never
    profiles: [by-hand]
    network_mode: none
    user: root
    volumes: ["n1:/volumes/n1", "n2:/volumes/n2", "n3:/volumes/n3"]
    entrypoint: [sh, -euc]
    command:
      - |
        if ls -d /volumes/*/manifest.json 2>/dev/null; then
          echo 'These volumes already contain a group, so nothing was changed. Create a group only once.' >&2
          exit 1
        fi
        verdict group init --name main --replicas n1,n2,n3 --folder /tmp/group >/dev/null
        for replica in n1 n2 n3; do
          cp -r /tmp/group/manifest.json /tmp/group/$$replica /volumes/$$replica
          chown -R 1000:1000 /volumes/$$replica
        done
        sync
        echo 'Created the group. Next, create the NATS users: docker compose run --rm make-users'

  # Writes the NATS users to users.conf and their passwords to .env. Run it whenever a service, a client or a replica joins.
  make-users:
    image: verdict
    pull_policy: never
    profiles: [by-hand]
    user: root
    environment: *n1
    volumes: ["n1:/data:ro", ".:/deploy"]
    working_dir: /deploy
    entrypoint:
      - sh
      - -euc
      - |
        umask 077
        # Ask the group for its replicas. Before its first start, read them from the manifest instead.
        [ -s users.conf ] || set -- --manifest /data/manifest.json "$$@"
        verdict group permissions "$$@" --passwords .env --participants payments,inventory --clients checkout > /tmp/users.conf
        grep -q ^POSTGRES_PASSWORD .env || echo "POSTGRES_PASSWORD: \"$$(od -An -N24 -vtx1 /dev/urandom | tr -d ' \n')\"" >> .env
        cat /tmp/users.conf > users.conf # overwrite in place, because NATS has mounted this file
        chown --reference . .env users.conf
      - make-users

  nats:
    image: nats:2.15
    command: [--config, /users.conf]
    volumes:
      [{ type: bind, source: ./users.conf, target: /users.conf, read_only: true, bind: { create_host_path: false } }]
    ports: ["127.0.0.1:4222:4222"]
    restart: unless-stopped

  postgres:
    image: postgres:18
    command: [postgres, -c, max_prepared_transactions=300, -c, max_connections=200]
    environment:
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:-}
    volumes: ["postgres:/var/lib/postgresql"]
    ports: ["127.0.0.1:5432:5432"]
    restart: unless-stopped

volumes: { n1: {}, n2: {}, n3: {}, backup: {}, postgres: {} }
