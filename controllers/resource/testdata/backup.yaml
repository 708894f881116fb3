---
apiVersion: batch/v1
kind: CronJob
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker-backup
  namespace: default
spec:
  concurrencyPolicy: Forbid
  failedJobsHistoryLimit: 1
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/instance: broker
        app.kubernetes.io/managed-by: turnstone-operator
        app.kubernetes.io/name: turnstone-backup
    spec:
      activeDeadlineSeconds: 86400
      backoffLimit: 2
      template:
        metadata:
          labels:
            app.kubernetes.io/instance: broker
            app.kubernetes.io/managed-by: turnstone-operator
            app.kubernetes.io/name: turnstone-backup
        spec:
          automountServiceAccountToken: false
          containers:
          - args:
            - backup
            - --url
            - https://mqtt.example.com:15671
            - --ca
            - /etc/turnstone/broker/tls.crt
            - --keep
            - "7"
            - --wait
            - 2m
            - --result
            - /dev/termination-log
            - s3://backups/default/broker
            env:
            - name: TURNSTONE_PASSWORD
              valueFrom:
                secretKeyRef:
                  key: password
                  name: broker-admin
            - name: TURNSTONE_USER
              value: admin:$(TURNSTONE_PASSWORD)
            - name: TURNSTONE_BACKUP_OWNER
              value: default/broker
            - name: AWS_ACCESS_KEY_ID
              valueFrom:
                secretKeyRef:
                  key: AWS_ACCESS_KEY_ID
                  name: store
            - name: AWS_SECRET_ACCESS_KEY
              valueFrom:
                secretKeyRef:
                  key: AWS_SECRET_ACCESS_KEY
                  name: store
            - name: AWS_SESSION_TOKEN
              valueFrom:
                secretKeyRef:
                  key: AWS_SESSION_TOKEN
                  name: store
                  optional: true
            - name: SSL_CERT_DIR
              value: /etc/turnstone/store
            - name: AWS_REGION
              value: eu-1
            image: registry.example/turnstone:1
            name: backup
            resources:
              requests:
                cpu: 100m
                memory: 256Mi
            securityContext:
              allowPrivilegeEscalation: false
              capabilities:
                drop:
                - ALL
              readOnlyRootFilesystem: true
            terminationMessagePath: /dev/termination-log
            terminationMessagePolicy: FallbackToLogsOnError
            volumeMounts:
            - mountPath: /etc/turnstone/store
              name: store
              readOnly: true
            - mountPath: /etc/turnstone/broker
              name: tls
              readOnly: true
          enableServiceLinks: false
          hostAliases:
          - hostnames:
            - mqtt.example.com
            ip: 10.96.0.7
          restartPolicy: Never
          securityContext:
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 65532
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile:
              type: RuntimeDefault
          serviceAccountName: broker
          volumes:
          - name: store
            secret:
              defaultMode: 288
              items:
              - key: ca.crt
                path: ca.crt
              optional: true
              secretName: store
          - name: tls
            secret:
              defaultMode: 288
              items:
              - key: tls.crt
                path: tls.crt
              secretName: broker-tls
  schedule: 0 3 * * *
  startingDeadlineSeconds: 3600
  successfulJobsHistoryLimit: 1
  suspend: false
  timeZone: Etc/UTC
status: {}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker-verify
  namespace: default
spec:
  concurrencyPolicy: Forbid
  failedJobsHistoryLimit: 1
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/instance: broker
        app.kubernetes.io/managed-by: turnstone-operator
        app.kubernetes.io/name: turnstone-backup
    spec:
      activeDeadlineSeconds: 86400
      backoffLimit: 2
      template:
        metadata:
          labels:
            app.kubernetes.io/instance: broker
            app.kubernetes.io/managed-by: turnstone-operator
            app.kubernetes.io/name: turnstone-backup
        spec:
          automountServiceAccountToken: false
          containers:
          - args:
            - restore
            - --verify
            - --data
            - /var/lib/turnstone
            - --result
            - /dev/termination-log
            - s3://backups/default/broker
            env:
            - name: AWS_ACCESS_KEY_ID
              valueFrom:
                secretKeyRef:
                  key: AWS_ACCESS_KEY_ID
                  name: store
            - name: AWS_SECRET_ACCESS_KEY
              valueFrom:
                secretKeyRef:
                  key: AWS_SECRET_ACCESS_KEY
                  name: store
            - name: AWS_SESSION_TOKEN
              valueFrom:
                secretKeyRef:
                  key: AWS_SESSION_TOKEN
                  name: store
                  optional: true
            - name: SSL_CERT_DIR
              value: /etc/turnstone/store
            - name: AWS_REGION
              value: eu-1
            image: registry.example/turnstone:1
            name: verify
            resources:
              requests:
                cpu: 100m
                memory: 256Mi
            securityContext:
              allowPrivilegeEscalation: false
              capabilities:
                drop:
                - ALL
              readOnlyRootFilesystem: true
            terminationMessagePath: /dev/termination-log
            terminationMessagePolicy: FallbackToLogsOnError
            volumeMounts:
            - mountPath: /etc/turnstone/store
              name: store
              readOnly: true
            - mountPath: /var/lib/turnstone
              name: data
          enableServiceLinks: false
          restartPolicy: Never
          securityContext:
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 65532
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile:
              type: RuntimeDefault
          serviceAccountName: broker
          volumes:
          - name: store
            secret:
              defaultMode: 288
              items:
              - key: ca.crt
                path: ca.crt
              optional: true
              secretName: store
          - ephemeral:
              volumeClaimTemplate:
                metadata:
                  labels:
                    app.kubernetes.io/instance: broker
                    app.kubernetes.io/managed-by: turnstone-operator
                    app.kubernetes.io/name: turnstone-backup
                spec:
                  accessModes:
                  - ReadWriteOnce
                  resources:
                    requests:
                      storage: 10Gi
            name: data
  schedule: 54 4 * * *
  startingDeadlineSeconds: 3600
  successfulJobsHistoryLimit: 1
  suspend: false
  timeZone: Etc/UTC
status: {}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker-backup
  namespace: default
spec:
  egress:
  - ports:
    - port: 53
      protocol: TCP
    - port: 5353
      protocol: TCP
    - port: 53
      protocol: UDP
    - port: 5353
      protocol: UDP
  - ports:
    - port: 443
      protocol: TCP
  - ports:
    - port: 15671
      protocol: TCP
    to:
    - podSelector:
        matchLabels:
          app.kubernetes.io/instance: broker
          app.kubernetes.io/name: turnstone
  podSelector:
    matchLabels:
      app.kubernetes.io/instance: broker
      app.kubernetes.io/name: turnstone-backup
  policyTypes:
  - Ingress
  - Egress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker
  namespace: default
spec:
  egress:
  - ports:
    - port: 53
      protocol: TCP
    - port: 5353
      protocol: TCP
    - port: 53
      protocol: UDP
    - port: 5353
      protocol: UDP
  - ports:
    - protocol: TCP
  ingress:
  - ports:
    - port: 1883
      protocol: TCP
    - port: 8883
      protocol: TCP
    - port: 5672
      protocol: TCP
    - port: 5671
      protocol: TCP
    - port: 15671
      protocol: TCP
    - port: 8083
      protocol: TCP
    - port: 8084
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/instance: broker
      app.kubernetes.io/name: turnstone
  policyTypes:
  - Ingress
  - Egress
---
metadata:
  annotations:
    messaging.turnstone.dev/config: 815597cae0049142
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
spec:
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
  automountServiceAccountToken: false
  containers:
  - args:
    - serve
    - --config
    - /etc/turnstone/config/turnstone.yaml
    image: registry.example/turnstone:1
    lifecycle:
      preStop:
        sleep:
          seconds: 3
    livenessProbe:
      failureThreshold: 6
      httpGet:
        path: /healthz
        port: https
        scheme: HTTPS
      periodSeconds: 10
      timeoutSeconds: 2
    name: broker
    ports:
    - containerPort: 1883
      name: mqtt
      protocol: TCP
    - containerPort: 8883
      name: mqtts
      protocol: TCP
    - containerPort: 5672
      name: amqp
      protocol: TCP
    - containerPort: 5671
      name: amqps
      protocol: TCP
    - containerPort: 15671
      name: https
      protocol: TCP
    - containerPort: 8083
      name: ws
      protocol: TCP
    - containerPort: 8084
      name: wss
      protocol: TCP
    readinessProbe:
      failureThreshold: 2
      httpGet:
        path: /readyz
        port: https
        scheme: HTTPS
      periodSeconds: 2
      timeoutSeconds: 2
    resources:
      requests:
        cpu: 100m
        memory: 256Mi
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      readOnlyRootFilesystem: true
    startupProbe:
      failureThreshold: 60
      httpGet:
        path: /healthz
        port: https
        scheme: HTTPS
      periodSeconds: 2
      timeoutSeconds: 2
    volumeMounts:
    - mountPath: /var/lib/turnstone
      name: data
    - mountPath: /etc/turnstone/config
      name: config
      readOnly: true
    - mountPath: /etc/turnstone/tls
      name: tls
      readOnly: true
    - mountPath: /etc/turnstone/admin
      name: admin
      readOnly: true
    - mountPath: /etc/turnstone/default-user
      name: default-user
      readOnly: true
  enableServiceLinks: false
  initContainers:
  - args:
    - restore
    - --data
    - /var/lib/turnstone/data
    - --result
    - /dev/termination-log
    - s3://backups/production/orders
    - --owner=default/broker
    env:
    - name: AWS_ACCESS_KEY_ID
      valueFrom:
        secretKeyRef:
          key: AWS_ACCESS_KEY_ID
          name: store
          optional: true
    - name: AWS_SECRET_ACCESS_KEY
      valueFrom:
        secretKeyRef:
          key: AWS_SECRET_ACCESS_KEY
          name: store
          optional: true
    - name: AWS_SESSION_TOKEN
      valueFrom:
        secretKeyRef:
          key: AWS_SESSION_TOKEN
          name: store
          optional: true
    - name: SSL_CERT_DIR
      value: /etc/turnstone/store
    - name: AWS_ENDPOINT_URL_S3
      value: http://store:9000
    image: registry.example/turnstone:1
    name: restore
    resources:
      requests:
        cpu: 100m
        memory: 256Mi
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      readOnlyRootFilesystem: true
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: FallbackToLogsOnError
    volumeMounts:
    - mountPath: /etc/turnstone/store
      name: store
      readOnly: true
    - mountPath: /var/lib/turnstone
      name: data
  securityContext:
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 65532
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
  serviceAccountName: broker
  terminationGracePeriodSeconds: 618
  topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: DoNotSchedule
  volumes:
  - configMap:
      name: broker
    name: config
  - name: tls
    secret:
      defaultMode: 288
      items:
      - key: tls.crt
        path: tls.crt
      - key: tls.key
        path: tls.key
      - key: client-ca.crt
        path: client-ca.crt
      - key: client.crl
        path: client.crl
      secretName: broker-tls
  - name: admin
    secret:
      defaultMode: 288
      items:
      - key: password
        path: password
      secretName: broker-admin
  - name: default-user
    secret:
      defaultMode: 288
      items:
      - key: password
        path: password
      secretName: broker-default-user
  - name: store
    secret:
      defaultMode: 288
      items:
      - key: ca.crt
        path: ca.crt
      optional: true
      secretName: store
