# The image that you built from infra/deploy/Dockerfile and pushed to your registry. Required.
image: ""

# 1, 3 or 5. To change it for an existing group, follow "Adding and removing replicas" in README.md.
replicas: 3

nats:
  # Comma-separated addresses of the NATS servers. Required.
  url: ""
  # The name of a Secret with the NATS logins. It has one JSON file of settings for each pod, such as `verdict-0.json`.
  # Leave it empty if NATS needs no login.
  secret: ""

storage:
  # By default, a replica stops when its store holds 16 GiB.
  size: 20Gi
  # Empty means the cluster's default storage class. It must provide a disk, not a network file system.
  className: ""

# Additional environment variables for the replicas, in the format of a pod spec. For example:
# [{ name: OTEL_EXPORTER_OTLP_ENDPOINT, value: 'http://collector:4318' }]
env: []

resources: {}
