# The image that you built from infra/deploy/Dockerfile and pushed to your registry. Required.
image: ""

# The name of a Secret whose key `secret` contains the output of `verdict secret`. Required, unless `nats.url` is set.
secret: ""

# The number of servers: 1, 3 or 5. To change it for an existing group, follow "Adding servers" in README.md.
replicas: 3

# The name of a PersistentVolumeClaim to which the servers save the group every hour. Several servers need ReadWriteMany.
backupClaim: ""

# The name of a ConfigMap whose key `revoked` lists the revoked tokens.
revokedConfigMap: ""

# Runs `verdict replica` on a separate NATS instead of `verdict server`. See ../replicas.md.
nats:
  # Comma-separated addresses of the NATS servers.
  url: ""
  # The name of a Secret with the NATS logins. It has one JSON file of settings for each pod, such as `verdict-0.json`.
  # Leave it empty if NATS needs no login.
  secret: ""

storage:
  # By default, a server stops when its store holds 16 GiB.
  size: 20Gi
  # Empty means the cluster's default storage class. It must provide a disk, not a network file system.
  className: ""

# Additional environment variables for the pods, in the format of a pod spec. For example:
# [{ name: OTEL_EXPORTER_OTLP_ENDPOINT, value: 'http://collector:4318' }]
env: []

resources: {}

# The pod that replaces the servers during an update. See "Updates" in README.md.
updater:
  # Without the updater, Kubernetes replaces the pods, and stops the group if a pod is down at that time.
  enabled: true
  # For example [{ name: registry }]. Empty means those of the default service account, which `helm template` cannot read.
  imagePullSecrets: []
  # Empty means requests of 10m and 64Mi, and limits of 500m and 256Mi.
  resources: {}
