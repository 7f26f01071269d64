{{- /*
Kubernetes has added default `rollingUpdate` settings to a StatefulSet that had no updater, and refuses `OnDelete` while they are there.
Server-side apply, which Helm 4 uses, cannot remove a default. This hook removes them, in the one upgrade that adds the updater.
*/}}
{{- if include "verdict.hasUpdater" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- if dig "spec" "updateStrategy" "rollingUpdate" "" $live }}
{{- $name := printf "%s-prepare" .Release.Name }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade,pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  annotations: {{ toJson $hook }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  annotations: {{ toJson $hook }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ .Release.Name | quote }}]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  annotations: {{ toJson $hook }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace | quote }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  annotations: {{ merge (dict "helm.sh/hook-weight" "1") $hook | toJson }}
spec:
  backoffLimit: 2
  template:
    metadata:
      labels:
        app.kubernetes.io/name: verdict-updater
        app.kubernetes.io/instance: {{ .Release.Name }}
        sidecar.istio.io/inject: "false" # a sidecar would keep the Job from ending
    spec:
      restartPolicy: Never
      {{- include "verdict.updaterPod" (dict "root" . "command" "prepare" "account" $name) | nindent 6 }}
{{- end }}
{{- end }}
