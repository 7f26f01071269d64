{{- include "verdict.check" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: &labels
    app.kubernetes.io/name: verdict
    app.kubernetes.io/instance: {{ .Release.Name }}
  {{- if include "verdict.hasUpdater" . }}
  annotations:
    verdict/checksum: {{ include "verdict.checksum" . | quote }}
  {{- end }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}
  # The pods start together, because none is ready until a majority runs.
  podManagementPolicy: Parallel
  {{- if include "verdict.hasUpdater" . }}
  # The updater replaces the pods. A rolling update would delete a pod even while another one is down.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null
  {{- end }}
  selector:
    matchLabels: *labels
  template:
    metadata:
      labels: *labels
    spec:
      terminationGracePeriodSeconds: 30 # a server needs up to 20 seconds to hand over its leadership and its clients
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          # Otherwise a tainted node, such as the control plane, counts as an empty one, and no worker may take a second pod.
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: *labels
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: *labels
      {{- if not .Values.secret }}
      initContainers:
        # Waits until an operator provides the store, as infra/deploy/replicas.md describes. A replica never creates its own store,
        # because a replica that lost its volume and got a new store could vote twice (rule R15).
        - name: store
          image: {{ .Values.image | quote }}
          command:
            - sh
            - -c
            - |
              trap exit TERM
              [ -e /data/manifest.json ] || echo "The volume of $HOSTNAME has no store. See the chart's README."
              until [ -e /data/manifest.json ]; do sleep 1; done
          # Both containers have the same environment, so that an operator can run commands in either.
          env: &env
            - name: VERDICT_REPLICA
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: VERDICT_DATA_FOLDER
              value: /data/$(VERDICT_REPLICA)
            - name: VERDICT_NATS_URL
              value: {{ .Values.nats.url | quote }}
            - name: VERDICT_OWNER
              value: replica
            {{- with .Values.nats.secret }}
            - name: VERDICT_CONFIG
              value: /nats/$(VERDICT_REPLICA).json
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts: &mounts
            - name: data
              mountPath: /data
            - name: tmp
              mountPath: /tmp
            {{- with .Values.nats.secret }}
            - name: nats
              mountPath: /nats
              readOnly: true
            {{- end }}
      {{- end }}
      containers:
        {{- if .Values.secret }}
        - name: server
          image: {{ .Values.image | quote }}
          args: [server]
          env:
            - name: VERDICT_SECRET
              valueFrom:
                secretKeyRef:
                  name: {{ .Values.secret | quote }}
                  key: secret
            - name: VERDICT_PEERS
              value: {{ include "verdict.peers" . | quote }}
            - name: VERDICT_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # For commands in the pod, such as `verdict group save`.
            - name: VERDICT_DATA_FOLDER
              value: /data/$(VERDICT_NAME)
            {{- if .Values.backupClaim }}
            - name: VERDICT_BACKUPS
              value: /backup
            {{- end }}
            {{- if .Values.revokedConfigMap }}
            - name: VERDICT_REVOKED
              value: /revoked/revoked
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: tmp
              mountPath: /tmp
            {{- if .Values.backupClaim }}
            - name: backup
              mountPath: /backup
            {{- end }}
            {{- if .Values.revokedConfigMap }}
            # Kubernetes does not update a file that is mounted with subPath, so this mounts the whole ConfigMap.
            - name: revoked
              mountPath: /revoked
              readOnly: true
            {{- end }}
        {{- else }}
        - name: replica
          image: {{ .Values.image | quote }}
          env: *env
          securityContext: *confined
          volumeMounts: *mounts
        {{- end }}
          ports:
            - name: health
              containerPort: 8081
            {{- if .Values.secret }}
            - name: nats
              containerPort: 4222
            - name: peers
              containerPort: 4223
            {{- end }}
          # /livez reports that the process runs, even without a leader. Kubernetes therefore does not restart replicas
          # when the group has lost its majority.
          startupProbe:
            httpGet:
              path: /livez
              port: health
            periodSeconds: 5
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /livez
              port: health
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
      volumes:
        - name: tmp
          emptyDir: {}
        {{- with .Values.nats.secret }}
        - name: nats
          secret:
            secretName: {{ . }}
        {{- end }}
        {{- with .Values.backupClaim }}
        - name: backup
          persistentVolumeClaim:
            claimName: {{ quote . }}
        {{- end }}
        {{- with .Values.revokedConfigMap }}
        - name: revoked
          configMap:
            name: {{ quote . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
