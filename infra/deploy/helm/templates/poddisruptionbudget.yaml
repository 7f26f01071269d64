apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
spec:
  # Keeps a majority running. `kubectl drain` waits until the previously evicted replica is ready again.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: verdict
      app.kubernetes.io/instance: {{ .Release.Name }}
