{{/*
Refuses values that do not say whether the pods run `verdict server` or `verdict replica`.
`helm upgrade --reuse-values` ignores values.yaml, so every value that an earlier chart lacked may be missing.
*/}}
{{- define "verdict.check" -}}
{{- if and .Values.secret (or .Values.nats.url .Values.nats.secret) -}}
{{- fail "Both secret and nats are set, but servers bring their own NATS. To keep a release that uses nats.url, remove secret. To move it to servers, follow \"Moving from replicas to servers\" in docs/operate/platforms.md." -}}
{{- else if not (or .Values.secret .Values.nats.url) -}}
{{- fail "Set secret to the name of the Secret that contains the output of `verdict secret`. If this release was installed with nats.url, pass its values again instead." -}}
{{- else if and .Values.nats.url (or .Values.backupClaim .Values.revokedConfigMap) -}}
{{- fail "backupClaim and revokedConfigMap work only with servers, but nats.url is set. Remove them, or follow \"Moving from replicas to servers\" in docs/operate/platforms.md." -}}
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
