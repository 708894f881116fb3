apiVersion: rabbitmq.com/v1beta1
kind: Vhost
metadata: {name: tenants, namespace: shop, labels: {team: a}}
spec:
  name: tenants/a
  tracing: true
  tags: [x]
  defaultQueueType: quorum
  limits: {connections: 10, queues: -1}
  rabbitmqClusterReference: {name: rabbit}
---
apiVersion: rabbitmq.com/v1beta1
kind: Queue
metadata: {name: orders, namespace: shop}
spec:
  name: orders
  vhost: tenants/a
  type: quorum
  durable: true
  deleteIfEmpty: true
  arguments: {x-max-length: 1000, x-dead-letter-exchange: dlx, x-consumer-timeout: 5000}
  rabbitmqClusterReference: {name: rabbit, namespace: rabbits}
---
apiVersion: rabbitmq.com/v1beta1
kind: Queue
metadata: {name: plain, namespace: shop}
spec: {name: Plain_Queue, autoDelete: true, deletionPolicy: retain, rabbitmqClusterReference: {name: rabbit}, colour: red}
---
apiVersion: rabbitmq.com/v1beta1
kind: Queue
metadata: {name: log, namespace: shop}
spec: {name: log, type: stream, durable: true, rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1beta1
kind: Exchange
metadata: {name: events, namespace: shop}
spec: {name: events, type: topic, durable: true, arguments: {alternate-exchange: rest}, rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1beta1
kind: Exchange
metadata: {name: later, namespace: shop}
spec: {name: later, type: x-delayed-message, arguments: {x-delayed-type: direct}, rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1beta1
kind: Binding
metadata: {name: orders, namespace: shop}
spec: {source: events, destination: orders, destinationType: queue, routingKey: "order.#", vhost: tenants/a, arguments: {x-match: any}, rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1beta1
kind: User
metadata: {name: app, namespace: shop}
spec: {tags: [management, impersonator], limits: {connections: 5, channels: 3}, importCredentialsSecret: {name: app-credentials}, rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1beta1
kind: User
metadata: {name: other, namespace: shop}
spec: {rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1beta1
kind: Permission
metadata: {name: app, namespace: shop}
spec: {vhost: tenants/a, userReference: {name: app}, permissions: {configure: ^app, write: .*, read: .*}, rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1beta1
kind: Policy
metadata: {name: lim, namespace: shop}
spec: {name: lim, vhost: tenants/a, pattern: ^orders, applyTo: quorum_queues, priority: 2, definition: {max-length: 7, federation-upstream-set: all}, rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1beta1
kind: OperatorPolicy
metadata: {name: cap, namespace: shop}
spec: {name: cap, pattern: .*, applyTo: queues, definition: {max-length: 70}, rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1beta1
kind: TopicPermission
metadata: {name: app, namespace: shop}
spec: {vhost: tenants/a, userReference: {name: app}, permissions: {exchange: amq.topic, write: ^app, read: ^app}, rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1beta1
kind: TopicPermission
metadata: {name: lost, namespace: shop}
spec: {vhost: tenants/a, user: lost, permissions: {exchange: amq.topic}, rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1beta1
kind: User
metadata: {name: locked, namespace: shop}
spec: {limits: {connections: 0}, rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1beta1
kind: Vhost
metadata: {name: closed, namespace: shop}
spec: {name: closed, limits: {connections: 0, queues: 0}, rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1beta1
kind: Shovel
metadata: {name: away, namespace: shop}
spec:
  name: orders away
  uriSecret: {name: away-uris}
  srcQueue: orders
  srcDeleteAfter: never
  srcPrefetchCount: 50
  destExchange: imported
  destAddForwardHeaders: true
  destPublishProperties: {delivery_mode: 2}
  ackMode: no-ack
  colour: red
  rabbitmqClusterReference: {name: rabbit}
---
apiVersion: v1
kind: Secret
metadata: {name: away-uris, namespace: shop}
stringData:
  srcUri: amqp:///tenant
  destUri: amqps://far:s3cr3t@one.example/v?heartbeat=5,amqps://far:s3cr3t@two.example/v?heartbeat=5
---
apiVersion: rabbitmq.com/v1beta1
kind: Shovel
metadata: {name: nowhere, namespace: shop}
spec: {}
---
apiVersion: rabbitmq.com/v1beta1
kind: Federation
metadata: {name: near, namespace: shop}
spec: {name: near, uriSecret: {name: near-uri}, expires: 3600000, maxHops: 2, prefetch-count: 10, rabbitmqClusterReference: {name: rabbit}}
---
apiVersion: rabbitmq.com/v1alpha1
kind: SuperStream
metadata: {name: wide, namespace: shop}
spec: {}
---
apiVersion: rabbitmq.com/v1beta1
kind: RabbitmqCluster
metadata: {name: rabbit, namespace: shop}
spec: {replicas: 3}
---
apiVersion: v1
kind: Secret
metadata: {name: app-credentials}
stringData: {username: app, password: secret}
