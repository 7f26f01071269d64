apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: &labels
    app.kubernetes.io/name: verdict
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  clusterIP: None
  # The pods must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: *labels
  ports:
    - name: health
      port: 8081
    {{- if .Values.secret }}
    - name: nats
      port: 4222
    - name: peers
      port: 4223
    {{- end }}
