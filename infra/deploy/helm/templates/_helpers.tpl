{{/*
Refuses values that do not say whether the pods run `verdict server` or `verdict replica`.
`helm upgrade --reuse-values` ignores values.yaml, so every value that an earlier chart lacked may be missing.
*/}}
{{- define "verdict.check" -}}
{{- if and .Values.secret (or .Values.nats.url .Values.nats.secret) -}}
{{- fail "Both secret and nats are set, but servers bring their own NATS. To keep a release that uses nats.url, remove secret. To move it to servers, follow \"Moving from replicas to servers\" in docs/operate/own-nats.md." -}}
{{- else if not (or .Values.secret .Values.nats.url) -}}
{{- fail "Set secret to the name of the Secret that contains the output of `verdict secret`. If this release was installed with nats.url, pass its values again instead." -}}
{{- else if and .Values.nats.url (or .Values.backupClaim .Values.revokedConfigMap) -}}
{{- fail "backupClaim and revokedConfigMap work only with servers, but nats.url is set. Remove them, or follow \"Moving from replicas to servers\" in docs/operate/own-nats.md." -}}
{{- else if regexMatch "verdict-secret-[0-9]+-[0-9]+-" (default "" .Values.secret) -}}
{{- fail "The value of secret must be the name of a Secret, not the secret itself. Store the secret with `kubectl create secret`, as README.md describes." -}}
{{- else if and .Values.secret (gt (len .Release.Name) 30) -}}
{{- fail "The name of the release is too long for the names of its servers. Use at most 30 characters." -}}
{{- end -}}
{{- end -}}

{{/* The addresses of all pods. They include the namespace, so that tokens work in other namespaces too. */}}
{{- define "verdict.peers" -}}
{{- range $index := until (int .Values.replicas) -}}
{{ if $index }},{{ end }}{{ $.Release.Name }}-{{ $index }}.{{ $.Release.Name }}.{{ $.Release.Namespace }}.svc
{{- end -}}
{{- end -}}

{{/* Not empty if the updater replaces the pods. A single server has no majority to protect. */}}
{{- define "verdict.hasUpdater" -}}
{{- if and (gt (int .Values.replicas) 1) (dig "enabled" true (.Values.updater | default dict)) -}}true{{- end -}}
{{- end -}}

{{/* Identifies a version of the release. Unlike the revision, it also changes with `helm template`. */}}
{{- define "verdict.checksum" -}}
{{- list .Chart.Version .Values | toJson | sha256sum -}}
{{- end -}}

{{/* The spec of a pod that runs files/updater.mjs. Takes the context as `root`, the `command`, and the name of the service `account`. */}}
{{- define "verdict.updaterPod" -}}
{{- $root := .root -}}
{{- $options := $root.Values.updater | default dict -}}
serviceAccountName: {{ .account }}
enableServiceLinks: false
{{- /* The servers get their pull secrets from the default service account, which this pod does not use. */}}
{{- with $options.imagePullSecrets | default (lookup "v1" "ServiceAccount" $root.Release.Namespace "default").imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  seccompProfile:
    type: RuntimeDefault
containers:
  - name: {{ .command }}
    image: {{ $root.Values.image | quote }}
    command:
      - node
      - --input-type=module
      - --eval
      - |
        {{- $root.Files.Get "files/updater.mjs" | nindent 8 }}
    args: [{{ .command }}]
    env:
      - name: RELEASE
        value: {{ $root.Release.Name | quote }}
      - name: NAMESPACE
        valueFrom:
          fieldRef:
            fieldPath: metadata.namespace
      - name: CHECKSUM
        value: {{ include "verdict.checksum" $root | quote }}
      - name: TOKEN_FILE
        value: /var/run/secrets/kubernetes.io/serviceaccount/token
      - name: NODE_EXTRA_CA_CERTS
        value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
      - name: STATE_FOLDER
        value: /state
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop: [ALL]
    volumeMounts:
      - name: state
        mountPath: /state
    {{- if eq .command "update" }}
    readinessProbe:
      exec:
        command: [test, -e, /state/done]
      periodSeconds: 5
      timeoutSeconds: 5
      failureThreshold: 1
    {{- end }}
    resources:
      {{- $defaults := dict "requests" (dict "cpu" "10m" "memory" "64Mi") "limits" (dict "cpu" "500m" "memory" "256Mi") }}
      {{- toYaml ($options.resources | default $defaults) | nindent 6 }}
volumes:
  - name: state
    emptyDir: {}
{{- end -}}
