---
apiVersion: v1
data:
  turnstone.yaml: |
    amqp:
      channelMax: 2047
      frameMaxBytes: 131072
      heartbeatSeconds: 60
      product: RabbitMQ
    auth:
      anonymous: never
      bootstrapUsers:
      - name: admin
        passwordFile: /etc/turnstone/admin/password
        tags:
        - administrator
      - name: default
        passwordFile: /etc/turnstone/default-user/password
      certificateName: dns-name
      scramIterations: 16384
    dataDir: /var/lib/turnstone/data
    drainSeconds: 8
    limits:
      authFailuresPerMinute: 60
      bodyCacheBytes: 67108864
      channels: 2047
      connectTimeoutMillis: 10000
      connections: 1000000
      consumerTimeoutMillis: 1800000
      consumersPerChannel: 10000
      delayedMessages: 1000000
      inFlight: 1000
      messageBytes: 16777216
      outboxBytes: 4194304
      packetBytes: 16777216
      preAuthPacketBytes: 16384
      rates:
        onExcess: slow-down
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
    - ws://:8083
    - wss://:8084
    log:
      format: json
      level: info
    mqtt:
      exchange: amq.topic
      maxSessionExpirySeconds: 4294967295
      sharedSubscriptions: round-robin
      sysIntervalSeconds: 10
    storage:
      durability: always
      segmentBytes: 67108864
      shards: 16
      syncIntervalMillis: 100
    tls:
      adminWithoutCert: true
      certFile: /etc/turnstone/tls/tls.crt
      clientCAFile: /etc/turnstone/tls/client-ca.crt
      crlFile: /etc/turnstone/tls/client.crl
      keyFile: /etc/turnstone/tls/tls.key
      minVersion: "1.2"
      requireClientCert: true
    webSocket:
      origins:
      - '*.example.com'
      path: /mqtt
kind: ConfigMap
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
  ipFamilies:
  - IPv6
  - IPv4
  ipFamilyPolicy: PreferDualStack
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
  - appProtocol: kubernetes.io/ws
    name: ws
    port: 8083
    protocol: TCP
    targetPort: ws
  - appProtocol: https
    name: wss
    port: 8084
    protocol: TCP
    targetPort: wss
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
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker
  namespace: default
spec:
  externalTrafficPolicy: Local
  ipFamilies:
  - IPv6
  - IPv4
  ipFamilyPolicy: PreferDualStack
  loadBalancerClass: example.com/internal
  loadBalancerSourceRanges:
  - 10.0.0.0/8
  ports:
  - appProtocol: tcp
    name: mqtt
    nodePort: 31883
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
  - appProtocol: kubernetes.io/ws
    name: ws
    port: 8083
    protocol: TCP
    targetPort: ws
  - appProtocol: https
    name: wss
    nodePort: 30084
    port: 8084
    protocol: TCP
    targetPort: wss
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
    whenDeleted: Retain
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
        messaging.turnstone.dev/config: 815597cae0049142
      labels:
        app.kubernetes.io/instance: broker
        app.kubernetes.io/managed-by: turnstone-operator
        app.kubernetes.io/name: turnstone
        team: plant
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
        env:
        - name: GOMEMLIMIT
          value: 1GiB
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
        - mountPath: /extra
          name: extra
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
      - image: registry.example/exporter:1
        name: exporter
        ports:
        - containerPort: 9000
        resources: {}
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
      enableServiceLinks: false
      runtimeClassName: gvisor
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: broker
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - emptyDir: {}
        name: extra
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
          storage: 10Gi
    status: {}
status:
  availableReplicas: 0
  replicas: 0
---
apiVersion: v1
data:
  client-ca.crt: Y2xpZW50IGF1dGhvcml0eQ==
  client.crl: cmV2b2tlZA==
  former.crt: Zm9ybWVy
  tls.crt: Y2VydGlmaWNhdGU=
  tls.key: a2V5
kind: Secret
metadata:
  annotations:
    messaging.turnstone.dev/certificate-source: clusterissuer/public
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker-tls
  namespace: default
type: kubernetes.io/tls
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker
  namespace: default
spec:
  dnsNames:
  - mqtt.example.com
  issuerRef:
    group: cert-manager.io
    kind: ClusterIssuer
    name: public
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Always
    size: 256
  secretName: broker-issued
  secretTemplate:
    annotations:
      argocd.argoproj.io/compare-options: IgnoreExtraneous
      argocd.argoproj.io/sync-options: Prune=false,Delete=false
    labels:
      app.kubernetes.io/instance: broker
      app.kubernetes.io/managed-by: turnstone-operator
      app.kubernetes.io/name: turnstone
  usages:
  - digital signature
  - server auth
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  annotations:
    timeout: 1h
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker-ws
  namespace: default
spec:
  ingressClassName: nginx
  rules:
  - host: mqtt.example.com
    http:
      paths:
      - backend:
          service:
            name: broker
            port:
              name: ws
        path: /mqtt
        pathType: Prefix
  tls:
  - hosts:
    - mqtt.example.com
    secretName: web
status:
  loadBalancer: {}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker-ws
  namespace: default
spec:
  hostnames:
  - mqtt.example.com
  parentRefs:
  - group: gateway.networking.k8s.io
    kind: Gateway
    name: public
    namespace: gateways
    sectionName: https
  rules:
  - backendRefs:
    - group: ""
      kind: Service
      name: broker
      port: 8083
    matches:
    - path:
        type: PathPrefix
        value: /mqtt
---
admin: https://broker.default.svc:15671
amqp: amqp://broker.default.svc:5672
amqps: amqps://broker.default.svc:5671
mqtt: mqtt://broker.default.svc:1883
mqtts: mqtts://broker.default.svc:8883
ws: ws://broker.default.svc:8083/mqtt
wss: wss://broker.default.svc:8084/mqtt
