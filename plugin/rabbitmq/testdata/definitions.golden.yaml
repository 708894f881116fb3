apiVersion: messaging.turnstone.dev/v1
kind: VirtualHost
metadata:
  name: default
spec:
  brokerRef:
    name: broker
  description: Default virtual host
  name: /
  topicMapping: rabbitmq
---
apiVersion: messaging.turnstone.dev/v1
kind: VirtualHost
metadata:
  name: tenants
spec:
  brokerRef:
    name: broker
  maxConnections: 100
  maxQueues: 50
  topicMapping: rabbitmq
---
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: alice
spec:
  brokerRef:
    name: broker
  limits:
    maxConnections: 5
  tags:
  - management
  - policymaker
---
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: old
spec:
  brokerRef:
    name: broker
  tags:
  - administrator
  - impersonator
---
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata:
  name: older
spec:
  brokerRef:
    name: broker
---
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  name: alice
spec:
  brokerRef:
    name: broker
  configure: ^alice
  read: .*
  topicPermissions:
  - exchange: amq.topic
    read: ^b
    write: ^a
  userRef:
    name: alice
  vhost: tenants
  write: .*
---
apiVersion: messaging.turnstone.dev/v1
kind: Policy
metadata:
  name: lim
spec:
  applyTo: queues
  brokerRef:
    name: broker
  definition:
    dead-letter-exchange: dlx
    max-length: 1000
  pattern: ^orders
  priority: 3
  vhost: tenants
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
    max-length: 100000
  pattern: .*
  vhost: tenants
---
apiVersion: messaging.turnstone.dev/v1
kind: Exchange
metadata:
  name: dlx
spec:
  brokerRef:
    name: broker
  type: fanout
  vhost: tenants
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: orders
spec:
  arguments:
    x-queue-type: quorum
  brokerRef:
    name: broker
  deliveryLimit: 5
  vhost: tenants
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata:
  name: plain
spec:
  autoDelete: true
  brokerRef:
    name: broker
  durable: false
  vhost: tenants
---
apiVersion: messaging.turnstone.dev/v1
kind: Binding
metadata:
  name: dlx-plain
spec:
  brokerRef:
    name: broker
  destination: plain
  destinationType: queue
  source: dlx
  vhost: tenants
# users[1] "old" tag impersonator: it is stored without effect: the user-id of a message must be the user's own
# topic_permissions[2] of "alice" in "tenants": the default exchange has no topics, so it restricts nothing, as in RabbitMQ
# shards: the section is not known
# users[0] "alice" limits: users have no channel limit: limits.channels in the configuration applies to every connection
# users[2] "older" password: the hash is damaged: it is not base64: the user has no password until you set one
# parameters[2] shovel "away" in "tenants": src-queue or src-exchange is required
# global_parameters[1] "mqtt_default_vhosts": neither ports nor certificates choose a virtual host: clients name it in their user name, as VHOST:USER
# exchanges[1] "later" in "tenants": exchanges of type x-recent-history do not exist; there are [direct fanout headers topic x-consistent-hash x-delayed-message x-federation-upstream x-local-random x-random]
# queues[1] "events" in "tenants": streams do not exist
# bindings[1] of "later" to "plain" in "tenants": Exchange "later" in vhost "tenants" was not imported
# bindings[2] of "dlx" to "events" in "tenants": Queue "events" in vhost "tenants" was not imported
# users[0] "alice" password: passwords and hashes are not written into manifests: the operator makes a new one, or set spec.passwordSecretRef; to keep the hash, import the file with turnstone definitions import instead
# topic_permissions[1] of "old" in "/": user "old" has only topic permissions there, and a Permission would let it connect
# global_parameters[0] "cluster_name": kind "GlobalParameter" has no Kubernetes object
