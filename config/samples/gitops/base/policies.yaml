apiVersion: messaging.turnstone.dev/v1
kind: Policy
metadata:
  name: orders
spec:
  brokerRef: {name: messages}
  vhost: shop
  pattern: ^orders$
  applyTo: queues
  definition:
    delivery-limit: 20
---
apiVersion: messaging.turnstone.dev/v1
kind: OperatorPolicy
metadata:
  name: cap
spec:
  brokerRef: {name: messages}
  pattern: .*
  definition:
    max-length: 1000000
---
apiVersion: messaging.turnstone.dev/v1
kind: TopicPolicy
metadata:
  name: sensors
spec:
  brokerRef: {name: messages}
  filter: sensors/#
  maxQoS: 1
  maxPayloadBytes: 65536
