apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: &labels
    app.kubernetes.io/name: verdict
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}
  # The pods start together, because none is ready until a majority runs. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: *labels
  template:
    metadata:
      labels: *labels
    spec:
      terminationGracePeriodSeconds: 30 # a replica needs up to 12 seconds to hand over the leadership and close its store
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
          labelSelector:
            matchLabels: *labels
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: *labels
      initContainers:
        # Waits until an operator provides the store, as the chart's README.md describes. A pod never creates its own store,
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
      containers:
        - name: replica
          image: {{ .Values.image | quote }}
          env: *env
          ports:
            - name: health
              containerPort: 8081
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
          securityContext: *confined
          volumeMounts: *mounts
      volumes:
        - name: tmp
          emptyDir: {}
        {{- with .Values.nats.secret }}
        - name: nats
          secret:
            secretName: {{ . }}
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
