# What the chart of 0.4.0 rendered for the values in chart.slow.test.ts. Never edit this file.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: verdict
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: verdict
      app.kubernetes.io/instance: verdict

---
apiVersion: v1
kind: Service
metadata:
  name: verdict
  labels: &labels
    app.kubernetes.io/name: verdict
    app.kubernetes.io/instance: verdict
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: *labels
  ports:
    - name: health
      port: 8081

---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: verdict
  labels: &labels
    app.kubernetes.io/name: verdict
    app.kubernetes.io/instance: verdict
spec:
  replicas: 3
  serviceName: verdict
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
        - name: store
          image: "registry/verdict"
          command:
            - sh
            - -c
            - |
              trap exit TERM
              [ -e /data/manifest.json ] || echo "The volume of $HOSTNAME has no store. See the chart's README."
              until [ -e /data/manifest.json ]; do sleep 1; done
          env: &env
            - name: VERDICT_REPLICA
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: VERDICT_DATA_FOLDER
              value: /data/$(VERDICT_REPLICA)
            - name: VERDICT_NATS_URL
              value: "nats://nats"
            - name: VERDICT_OWNER
              value: replica
            - name: VERDICT_CONFIG
              value: /nats/$(VERDICT_REPLICA).json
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
            - name: nats
              mountPath: /nats
              readOnly: true
      containers:
        - name: replica
          image: "registry/verdict"
          env: *env
          ports:
            - name: health
              containerPort: 8081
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
          resources: {}
          securityContext: *confined
          volumeMounts: *mounts
      volumes:
        - name: tmp
          emptyDir: {}
        - name: nats
          secret:
            secretName: logins
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
