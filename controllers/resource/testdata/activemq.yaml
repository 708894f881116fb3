---
apiVersion: v1
data:
  turnstone.yaml: |
    activemq:
      virtualHosts:
      - /
      - shop
      virtualTopics:
      - name: Orders.>
        prefix: Reader.*.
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
    - stomp://:61613
    - stomps://:61614
    - stompws://:15674
    - stompwss://:15673
    - openwire://:61616
    - openwires://:61617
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
      certFile: /etc/turnstone/tls/tls.crt
      certificates:
      - certFile: /etc/turnstone/tls/openwires.crt
        keyFile: /etc/turnstone/tls/openwires.key
        listener: openwires
      keyFile: /etc/turnstone/tls/tls.key
      minVersion: "1.2"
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
    - port: 61613
      protocol: TCP
    - port: 61614
      protocol: TCP
    - port: 15674
      protocol: TCP
    - port: 15673
      protocol: TCP
    - port: 61616
      protocol: TCP
    - port: 61617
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
  - appProtocol: tcp
    name: stomp
    port: 61613
    protocol: TCP
    targetPort: stomp
  - name: stomps
    port: 61614
    protocol: TCP
    targetPort: stomps
  - appProtocol: kubernetes.io/ws
    name: stompws
    port: 15674
    protocol: TCP
    targetPort: stompws
  - appProtocol: https
    name: stompwss
    port: 15673
    protocol: TCP
    targetPort: stompwss
  - appProtocol: tcp
    name: openwire
    port: 61616
    protocol: TCP
    targetPort: openwire
  - appProtocol: tcp
    name: openwires
    port: 61617
    protocol: TCP
    targetPort: openwires
  selector:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/name: turnstone
  type: ClusterIP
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
  name: broker-external
  namespace: default
spec:
  ports:
  - appProtocol: tcp
    name: mqtts
    port: 8883
    protocol: TCP
    targetPort: mqtts
  - appProtocol: tcp
    name: amqps
    port: 5671
    protocol: TCP
    targetPort: amqps
  - appProtocol: tcp
    name: stomps
    port: 61614
    protocol: TCP
    targetPort: stomps
  - appProtocol: https
    name: stompwss
    port: 15673
    protocol: TCP
    targetPort: stompwss
  - appProtocol: tcp
    name: openwire
    nodePort: 31616
    port: 61616
    protocol: TCP
    targetPort: openwire
  - appProtocol: tcp
    name: openwires
    port: 61617
    protocol: TCP
    targetPort: openwires
  selector:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/name: turnstone
  type: LoadBalancer
status:
  loadBalancer: {}
---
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
- containerPort: 61613
  name: stomp
  protocol: TCP
- containerPort: 61614
  name: stomps
  protocol: TCP
- containerPort: 15674
  name: stompws
  protocol: TCP
- containerPort: 15673
  name: stompwss
  protocol: TCP
- containerPort: 61616
  name: openwire
  protocol: TCP
- containerPort: 61617
  name: openwires
  protocol: TCP
---
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
metadata:
  labels:
    app.kubernetes.io/instance: broker
    app.kubernetes.io/managed-by: turnstone-operator
    app.kubernetes.io/name: turnstone
  name: broker-stomps
  namespace: default
spec:
  hostnames:
  - stomp.example.com
  parentRefs:
  - group: gateway.networking.k8s.io
    kind: Gateway
    name: public
  rules:
  - backendRefs:
    - group: ""
      kind: Service
      name: broker
      port: 61614
---
admin: https://broker.default.svc:15671
amqp: amqp://broker.default.svc:5672
amqps: amqps://broker.default.svc:5671
external:
- mqtts://[2001:db8::1]:8883
- amqps://[2001:db8::1]:5671
- stomps://[2001:db8::1]:61614
- wss://[2001:db8::1]:15673
- tcp://[2001:db8::1]:61616
- ssl://[2001:db8::1]:61617
mqtt: mqtt://broker.default.svc:1883
mqtts: mqtts://broker.default.svc:8883
openwire: tcp://broker.default.svc:61616
openwires: ssl://broker.default.svc:61617
stomp: stomp://broker.default.svc:61613
stomps: stomps://broker.default.svc:61614
stompws: ws://broker.default.svc:15674
stompwss: wss://broker.default.svc:15673
---
amqp_url: amqp://default:p%2Fw@broker.default.svc:5672/%2F
amqps_url: amqps://default:p%2Fw@broker.default.svc:5671/%2F
host: broker.default.svc
mqtt_url: mqtt://default:p%2Fw@broker.default.svc:1883
mqtts_url: mqtts://default:p%2Fw@broker.default.svc:8883
openwire_url: tcp://broker.default.svc:61616
openwires_url: ssl://broker.default.svc:61617
password: p/w
port: "5672"
ports: mqtt=1883,mqtts=8883,amqp=5672,amqps=5671,https=15671,stomp=61613,stomps=61614,openwire=61616,openwires=61617
provider: turnstone
stomp_url: stomp://default:p%2Fw@broker.default.svc:61613
stomps_url: stomps://default:p%2Fw@broker.default.svc:61614
type: turnstone
username: default
