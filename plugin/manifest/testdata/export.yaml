apiVersion: messaging.turnstone.dev/v1
kind: VirtualHost
metadata:
  name: tenant-a
spec:
  brokerRef:
    name: broker
  defaultQueueType: quorum
  deletionPolicy: Retain
  description: first
  events:
  - connected
  maxConnections: 5
  maxQueues: 6
  name: Tenant A
  noConnections: true
  noQueues: true
  tags:
  - eu
  topicMapping: rabbitmq
  tracing: true
---
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: user-94423a2d4e
spec:
  brokerRef:
    name: broker
  description: Hall 2
  disabled: true
  displayName: Pump
  name: ___
---
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: app
spec:
  brokerRef:
    name: broker
  clientIDs:
  - '%u'
  - plant-*
  limits:
    client:
      connectsPerSecond: -1
      messagesPerSecond: 10
    maxConnections: 7
    noConnections: true
    onExcess: drop
    user:
      bytesPerSecond: 1048576
  tags:
  - monitoring
---
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  name: app
spec:
  brokerRef:
    name: broker
  read: ^a
  topicPermissions:
  - exchange: events
    read: ^b
    write: ^a
  topics:
  - filter: a/%u/#
    publish: true
  userRef:
    name: app
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  name: tenant-a-app
spec:
  brokerRef:
    name: broker
  configure: ^$
  roles:
  - name: b
    priority: -1
  - name: a
  userRef:
    name: app
  vhost: Tenant A
  write: .*
---
apiVersion: messaging.turnstone.dev/v1
kind: Role
metadata:
  name: devices
spec:
  brokerRef:
    name: broker
  configure: ^dev
  priority: 2
  read: ^dev
  topics:
  - deny: true
    filter: dev/%u/secret
    publish: true
    subscribe: true
  - filter: dev/%u/#
    publish: true
  users:
  - dev-*
  vhost: /
  write: ^dev
---
apiVersion: messaging.turnstone.dev/v1
kind: Role
metadata:
  name: group-pumps
spec:
  brokerRef:
    name: broker
  description: All halls
  displayName: Pumps
  name: group:pumps
  noWildcards: true
  roles:
  - name: devices
    priority: 4
  topics:
  - deny: true
    filter: dev/#
    match: covering
    priority: 5
    receive: true
    unsubscribe: true
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: TopicPolicy
metadata:
  name: plant
spec:
  autoSubscribe:
  - filter: $share/g/a/%u
    qos: 1
    retainHandling: 2
  brokerRef:
    name: broker
  filter: plant/#
  maxBytesPerSecond: 6
  maxMessagesPerSecond: 5
  maxPayloadBytes: 1000
  maxQoS: 1
  messageExpirySeconds: 60
  onExcess: disconnect
  priority: 3
  publishers:
  - app
  queues:
    maxLength: 10
    messageTTL: 1.5s
    overflow: reject-publish
    pattern: ^plant
  retainAllowed: false
  rewrite:
    publish: true
    to: factory/{#}
  subscribers:
  - app
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Policy
metadata:
  name: all
spec:
  applyTo: all
  brokerRef:
    name: broker
  definition:
    alternate-exchange: dead
  pattern: ^b
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Policy
metadata:
  name: dead
spec:
  applyTo: queues
  brokerRef:
    name: broker
  definition:
    dead-letter-exchange: dead
    max-length: 7
  pattern: ^a
  priority: 2
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: OperatorPolicy
metadata:
  name: any
spec:
  applyTo: queues
  brokerRef:
    name: broker
  definition:
    max-length: 9
  pattern: ^c
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: OperatorPolicy
metadata:
  name: cap
spec:
  applyTo: queues
  brokerRef:
    name: broker
  definition:
    max-length: 9
  pattern: .*
  priority: 1
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Exchange
metadata:
  name: events-d37803c9e0
spec:
  autoDelete: true
  brokerRef:
    name: broker
  name: EVENTS
  type: fanout
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Exchange
metadata:
  name: events-d503ae792c
spec:
  arguments:
    hash-header: id
  brokerRef:
    name: broker
  durable: false
  internal: true
  name: Events
  type: x-consistent-hash
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Exchange
metadata:
  name: events
spec:
  alternateExchange: amq.fanout
  brokerRef:
    name: broker
  type: topic
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: grouped
spec:
  brokerRef:
    name: broker
  messageGroups:
    buckets: 100
    rebalance: false
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: orders
spec:
  arguments:
    own:
      a:
      - 1
      - 2.5
      - x
      - null
    x-queue-type: quorum
  brokerRef:
    name: broker
  deadLetter:
    exchange: ""
    routingKey: dead
  deliveryLimit: -1
  expires: 1h0m0s
  maxLength: 1000
  maxLengthBytes: 1073741824
  maxPriority: 9
  messageTTL: 1m30s
  overflow: drop-head
  singleActiveConsumer: true
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: sensor.data-1
spec:
  arguments:
    x-message-ttl: 4294967295
    x-overflow: drop-head
  autoDelete: true
  brokerRef:
    name: broker
  durable: false
  name: sensor.data_1
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: states
spec:
  brokerRef:
    name: broker
  lastValueKey: id
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: tenant-a-orders
spec:
  brokerRef:
    name: broker
  name: orders
  vhost: Tenant A
---
apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  name: events-events
spec:
  arguments:
    "n": 1
    x-match: any
  brokerRef:
    name: broker
  destination: EVENTS
  destinationType: exchange
  source: events
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  name: events-orders-order.all
spec:
  brokerRef:
    name: broker
  destination: orders
  destinationType: queue
  routingKey: order.#
  source: events
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  name: events-orders-order.any
spec:
  brokerRef:
    name: broker
  destination: orders
  destinationType: queue
  routingKey: order.*
  source: events
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata:
  name: once
spec:
  asClient: true
  brokerRef:
    name: broker
  dropRefused: true
  maxMessages: 7
  mode: once
  name: Once
  source:
    queue: orders
  target:
    queue: orders
    vhost: Tenant A
  user: admin
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata:
  name: bridge
spec:
  brokerRef:
    name: broker
  deadLetterQueue: dead
  dropWhileAway: qos0
  maxAttempts: 3
  maxHops: 2
  maxInFlight: 5
  paused: true
  retrySeconds: 9
  selector: n > 1
  set:
    headers:
      "n": 1
    trace: true
  target:
    mqtt:
      clientId: id
    tls:
      serverName: far
    urls:
    - mqtts://far.example
    username: near
  topics:
  - direction: both
    filter: '#'
    qos: 0
    sourcePrefix: a/
  userRef:
    name: app
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata:
  name: upstream
spec:
  brokerRef:
    name: broker
  federation:
    sets:
    - a
    - b
  mode: federate
  source:
    urls:
    - amqp://far.example/v
  userRef:
    name: app
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Rule
metadata:
  name: drain
spec:
  brokerRef:
    name: broker
  dropFailed: true
  queue: orders
  sql: SELECT *
  user: admin
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Rule
metadata:
  name: hot
spec:
  actions:
  - name: again
    republish:
      properties:
        keep: true
      qos: 0
      topic: out/${t}
  - document:
      device: ${topic(2)}
  - webhook:
      url: https://far.example
      username: u
  - history:
      key: ${topic()}
      retention:
        maxAgeSeconds: 60
        maxBytes: 1000
        maxPoints: 5
      value: ${t}
  annotations:
    a: b
  brokerRef:
    name: broker
  concurrency: 4
  description: d
  disabled: true
  errorAction:
    queue:
      name: dead
  grammar: payload
  ingestTopic: in
  maxAttempts: 2
  maxHops: 3
  queueArguments:
    x-max-length: 9
  sql: SELECT t FROM 's/+'
  userRef:
    name: app
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: DevicePolicy
metadata:
  name: aws
spec:
  brokerRef:
    name: broker
  document: '{"Statement":{"Effect":"Allow","Action":"iot:*","Resource":"*"}}'
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: DevicePolicy
metadata:
  name: own
spec:
  brokerRef:
    name: broker
  statements:
  - actions:
    - connect
    conditions:
    - ifAbsent: true
      not: true
      operator: in-network
      values:
      - 10.0.0.0/8
      variable: address
    deny: true
    resources:
    - ${device}
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: DeviceGroup
metadata:
  name: pumps
spec:
  attributes:
    a: b
  brokerRef:
    name: broker
  description: Pumps
  parent: all
  policies:
  - own
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: ProvisioningTemplate
metadata:
  name: factory
spec:
  body: '{}'
  brokerRef:
    name: broker
  description: Line 1
  disabled: true
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Device
metadata:
  name: pump
spec:
  attributes:
    a: b
  brokerRef:
    name: broker
  disabled: true
  groups:
  - pumps
  name: Pump:1
  policies:
  - own
  type: pump
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Ban
metadata:
  name: client-pump-user-app-network-192.0.2.0-24
spec:
  brokerRef:
    name: broker
  expires: "2100-01-02T03:04:05Z"
  reason: stolen
  target:
    clientID: pump
    network: 192.0.2.0/24
    user: app
