---
apiVersion: v1
data:
  turnstone.yaml: |
    amqp:
      channelMax: 2047
      frameMaxBytes: 131072
      heartbeatSeconds: 30
      product: RabbitMQ
    auth:
      anonymous: always
      bootstrapUsers:
      - name: admin
        passwordFile: /etc/turnstone/admin/password
        tags:
        - administrator
      - name: default
        passwordFile: /etc/turnstone/default-user/password
      scramIterations: 5000
    dataDir: /var/lib/turnstone/data
    drainSeconds: 20
    limits:
      authFailuresPerMinute: 60
      bodyCacheBytes: 67108864
      channels: 2047
      connectTimeoutMillis: 10000
      connections: 1000
      consumerTimeoutMillis: 1800000
      consumersPerChannel: 10000
      delayedMessages: 1000000
      inFlight: 1000
      messageBytes: 16777216
      outboxBytes: 4194304
      packetBytes: 16777216
      preAuthPacketBytes: 16384
      rates:
        client:
          messagesPerSecond: 50
        onExcess: drop
        user:
          connectsPerSecond: 10
      retainedMessages: 1000000
      shardInboxBytes: 16777216
      subscriptions: 10000
      suspendedLinks: 10000
      suspendedLinksPerUser: 1000
      tableDepth: 16
      tableEntries: 4096
      topicAliases: 64
      topicLevels: 201
      unackedPerChannel: 1000000
      unsettledPerLink: 10000
    listeners:
    - mqtt://:1883
    - mqtts://:8883
    - amqp://:5672
    - amqps://:5671
    - https://:15671
    log:
      format: json
      level: debug
    mqtt:
      exchange: mqtt
      maxKeepAliveSeconds: 600
      maxSessionExpirySeconds: 4294967295
      serverReference: other.example:1883
      sharedSubscriptions: sticky
      sysIntervalSeconds: 10
    storage:
      durability: always
      segmentBytes: 67108864
      shards: 16
      syncIntervalMillis: 100
    tls:
      certFile: /etc/turnstone/tls/tls.crt
      keyFile: /etc/turnstone/tls/tls.key
      minVersion: "1.3"
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker
  namespace: default
---
apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker
  namespace: default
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
  podSelector:
    matchLabels:
      app.kubernetes.io/instance: broker
      app.kubernetes.io/name: turnstone
  policyTypes:
  - Ingress
  - Egress
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker
  namespace: default
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/instance: broker
      app.kubernetes.io/name: turnstone
  unhealthyPodEvictionPolicy: AlwaysAllow
status:
  currentHealthy: 0
  desiredHealthy: 0
  disruptionsAllowed: 0
  expectedPods: 0
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker-nodes
  namespace: default
spec:
  clusterIP: None
  ports:
  - appProtocol: tcp
    name: mqtt
    port: 1883
    protocol: TCP
    targetPort: mqtt
  - appProtocol: tcp
    name: mqtts
    port: 8883
    protocol: TCP
    targetPort: mqtts
  - appProtocol: tcp
    name: amqp
    port: 5672
    protocol: TCP
    targetPort: amqp
  - appProtocol: tcp
    name: amqps
    port: 5671
    protocol: TCP
    targetPort: amqps
  - appProtocol: https
    name: https
    port: 15671
    protocol: TCP
    targetPort: https
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/name: turnstone
status:
  loadBalancer: {}
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    load-balancer: internal
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker
  namespace: default
spec:
  ports:
  - appProtocol: tcp
    name: mqtt
    port: 1883
    protocol: TCP
    targetPort: mqtt
  - appProtocol: tcp
    name: mqtts
    port: 8883
    protocol: TCP
    targetPort: mqtts
  - appProtocol: tcp
    name: amqp
    port: 5672
    protocol: TCP
    targetPort: amqp
  - appProtocol: tcp
    name: amqps
    port: 5671
    protocol: TCP
    targetPort: amqps
  - appProtocol: https
    name: https
    port: 15671
    protocol: TCP
    targetPort: https
  selector:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/name: turnstone
  type: LoadBalancer
status:
  loadBalancer: {}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    messaging.turnstone.dev/declared-image: registry.example/turnstone:1
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker
  namespace: default
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Delete
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/instance: broker
      app.kubernetes.io/name: turnstone
  serviceName: broker-nodes
  template:
    metadata:
      annotations:
        messaging.turnstone.dev/config: 9b4e9c504257473d
      labels:
        app.kubernetes.io/instance: broker
        app.kubernetes.io/managed-by: turnstone-operator
        app.kubernetes.io/name: turnstone
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - serve
        - --config
        - /etc/turnstone/config/turnstone.yaml
        image: registry.example/turnstone:1
        imagePullPolicy: Always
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
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: https
            scheme: HTTPS
          periodSeconds: 2
          timeoutSeconds: 2
        resources:
          limits:
            memory: 4Gi
          requests:
            cpu: "2"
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
      imagePullSecrets:
      - name: registry
      nodeSelector:
        disk: nvme
      priorityClassName: high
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
      tolerations:
      - key: messaging
        operator: Exists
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
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - metadata:
      annotations:
        argocd.argoproj.io/compare-options: IgnoreExtraneous
        argocd.argoproj.io/sync-options: Prune=false,Delete=false
      labels:
        app.kubernetes.io/instance: broker
        app.kubernetes.io/managed-by: turnstone-operator
        app.kubernetes.io/name: turnstone
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 20Gi
      storageClassName: fast
    status: {}
status:
  availableReplicas: 0
  replicas: 0
---
apiVersion: v1
data:
  ca.crt: YnVuZGxl
  tls.crt: Y2VydGlmaWNhdGU=
  tls.key: a2V5
kind: Secret
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker-ca
  namespace: default
type: kubernetes.io/tls
---
apiVersion: v1
data:
  ca.crt: YnVuZGxl
  tls.crt: Y2VydGlmaWNhdGU=
  tls.key: a2V5
kind: Secret
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker-tls
  namespace: default
type: kubernetes.io/tls
---
apiVersion: v1
data:
  amqp_url: YW1xcDovL2RlZmF1bHQ6cCUyRndAYnJva2VyLmRlZmF1bHQuc3ZjOjU2NzIvJTJG
  amqps_url: YW1xcHM6Ly9kZWZhdWx0OnAlMkZ3QGJyb2tlci5kZWZhdWx0LnN2Yzo1NjcxLyUyRg==
  ca.crt: YnVuZGxl
  host: YnJva2VyLmRlZmF1bHQuc3Zj
  mqtt_url: bXF0dDovL2RlZmF1bHQ6cCUyRndAYnJva2VyLmRlZmF1bHQuc3ZjOjE4ODM=
  mqtts_url: bXF0dHM6Ly9kZWZhdWx0OnAlMkZ3QGJyb2tlci5kZWZhdWx0LnN2Yzo4ODgz
  password: cC93
  port: NTY3Mg==
  ports: bXF0dD0xODgzLG1xdHRzPTg4ODMsYW1xcD01NjcyLGFtcXBzPTU2NzEsaHR0cHM9MTU2NzE=
  provider: dHVybnN0b25l
  type: dHVybnN0b25l
  username: ZGVmYXVsdA==
kind: Secret
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker-default-user
  namespace: default
type: servicebinding.io/turnstone
