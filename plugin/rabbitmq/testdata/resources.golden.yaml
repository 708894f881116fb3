apiVersion: messaging.turnstone.dev/v1
kind: VirtualHost
metadata:
  labels:
    team: a
  name: tenants
  namespace: shop
spec:
  brokerRef:
    name: rabbit
  defaultQueueType: quorum
  maxConnections: 10
  name: tenants/a
  tags:
  - x
  topicMapping: rabbitmq
  tracing: true
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: orders
  namespace: shop
spec:
  arguments:
    x-consumer-timeout: 5000
    x-queue-type: quorum
  brokerRef:
    name: rabbit
  deadLetter:
    exchange: dlx
  maxLength: 1000
  vhost: tenants/a
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: plain
  namespace: shop
spec:
  autoDelete: true
  brokerRef:
    name: rabbit
  deletionPolicy: Retain
  durable: false
  name: Plain_Queue
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Exchange
metadata:
  name: events
  namespace: shop
spec:
  alternateExchange: rest
  brokerRef:
    name: rabbit
  type: topic
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Exchange
metadata:
  name: later
  namespace: shop
spec:
  brokerRef:
    name: rabbit
  delayedType: direct
  durable: false
  type: x-delayed-message
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  name: orders
  namespace: shop
spec:
  arguments:
    x-match: any
  brokerRef:
    name: rabbit
  destination: orders
  destinationType: queue
  routingKey: order.#
  source: events
  vhost: tenants/a
---
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: app
  namespace: shop
spec:
  brokerRef:
    name: rabbit
  limits:
    maxConnections: 5
  passwordSecretRef:
    key: password
    name: app-credentials
  tags:
  - management
  - impersonator
---
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: other
  namespace: shop
spec:
  brokerRef:
    name: rabbit
---
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  name: app
  namespace: shop
spec:
  brokerRef:
    name: rabbit
  configure: ^app
  read: .*
  topicPermissions:
  - exchange: amq.topic
    read: ^app
    write: ^app
  userRef:
    name: app
  vhost: tenants/a
  write: .*
---
apiVersion: messaging.turnstone.dev/v1
kind: Policy
metadata:
  name: lim
  namespace: shop
spec:
  applyTo: quorum_queues
  brokerRef:
    name: rabbit
  definition:
    federation-upstream-set: all
    max-length: 7
  pattern: ^orders
  priority: 2
  vhost: tenants/a
---
apiVersion: messaging.turnstone.dev/v1
kind: OperatorPolicy
metadata:
  name: cap
  namespace: shop
spec:
  applyTo: queues
  brokerRef:
    name: rabbit
  definition:
    max-length: 70
  pattern: .*
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: locked
  namespace: shop
spec:
  brokerRef:
    name: rabbit
  limits:
    noConnections: true
---
apiVersion: messaging.turnstone.dev/v1
kind: VirtualHost
metadata:
  name: closed
  namespace: shop
spec:
  brokerRef:
    name: rabbit
  noConnections: true
  noQueues: true
  topicMapping: rabbitmq
---
apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata:
  name: away
  namespace: shop
spec:
  asClient: true
  brokerRef:
    name: rabbit
  maxInFlight: 50
  name: orders away
  set:
    properties:
      delivery_mode: 2
    trace: true
  source:
    queue: orders
    vhost: tenant
  target:
    exchange: imported
    heartbeatSeconds: 5
    urlSecretRef:
      key: destUri
      name: away-uris
  userRef:
    name: rabbit-links
  vhost: /
---
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: rabbit-links
  namespace: shop
spec:
  brokerRef:
    name: rabbit
  name: turnstone-links
---
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  name: rabbit-links-8a5edab2
  namespace: shop
spec:
  brokerRef:
    name: rabbit
  configure: .*
  read: .*
  userRef:
    name: rabbit-links
  vhost: /
  write: .*
---
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  name: rabbit-links-e9da86d3
  namespace: shop
spec:
  brokerRef:
    name: rabbit
  configure: .*
  read: .*
  userRef:
    name: rabbit-links
  vhost: tenant
  write: .*
---
apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata:
  name: near
  namespace: shop
spec:
  brokerRef:
    name: rabbit
  maxHops: 2
  maxInFlight: 10
  mode: federate
  source:
    queueArguments:
      x-expires: 3600000
    urlSecretRef:
      key: uri
      name: near-uri
  userRef:
    name: rabbit-links
  vhost: /
# testdata/resources.yaml[0] Vhost tenants spec.tracing: it is stored without effect: there is no tracing of messages here
# testdata/resources.yaml[1] Queue orders spec.rabbitmqClusterReference.namespace: an object lives in the namespace of its MessageBroker: apply it there
# testdata/resources.yaml[2] Queue plain spec.colour: the field is not known
# testdata/resources.yaml[3] Queue log: streams do not exist
# testdata/resources.yaml[7] User app spec.limits.channels: users have no channel limit: limits.channels in the configuration applies to every connection
# testdata/resources.yaml[8] User other name: RabbitMQ's operator gave the user a random name and password; this one is called "other", with credentials in Secret other-user-credentials
# testdata/resources.yaml[14] User locked name: RabbitMQ's operator gave the user a random name and password; this one is called "locked", with credentials in Secret locked-user-credentials
# testdata/resources.yaml[16] Shovel away spec.colour: the field is not known
# testdata/resources.yaml[16] Shovel away spec: ack-mode no-ack becomes on-confirm: a link settles a message only after the target has confirmed it
# testdata/resources.yaml[16] Shovel away spec.uriSecret: key destUri of Secret away-uris: the Link has the settings of its URIs as fields, and is not Ready until you remove their queries, and with AMQP 1.0 their paths
# testdata/resources.yaml[16] Shovel away spec.uriSecret: the Link waits until Secret away-uris has the label messaging.turnstone.dev/shared=true
# testdata/resources.yaml[16] Shovel away user: the link acts as "turnstone-links", a new user with all permissions in the link's virtual hosts: narrow them, or name another in spec.userRef
# testdata/resources.yaml[17] Secret away-uris: Secrets are not copied: Users and Links refer to them, so keep this one in their namespace
# testdata/resources.yaml[18] Shovel nowhere: it has no spec.uriSecret
# testdata/resources.yaml[19] Federation near spec.uriSecret: Secret near-uri is not in the input, or cannot be read, so each end is taken for another broker: if a URI has a query or no host, import the Secret too
# testdata/resources.yaml[19] Federation near spec.uriSecret: the Link waits until Secret near-uri has the label messaging.turnstone.dev/shared=true
# testdata/resources.yaml[19] Federation near user: the link acts as "turnstone-links", a new user with all permissions in the link's virtual hosts: narrow them, or name another in spec.userRef
# testdata/resources.yaml[20] SuperStream wide: streams do not exist
# testdata/resources.yaml[21] RabbitmqCluster rabbit: a cluster of RabbitMQ is not translated: write a MessageBroker (config/samples/broker.yaml), and give its name with --broker
# testdata/resources.yaml[22] Secret app-credentials: Secrets are not copied: Users and Links refer to them, so keep this one in their namespace
# testdata/resources.yaml[13] TopicPermission lost: there is no Permission of user "lost" in vhost "tenants/a" that it restricts: add it to spec.topicPermissions of such a Permission
