apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  generation: 2
  name: example
  namespace: default
spec:
  brokerRef:
    name: broker
  configure: ^(shop-.*|rule:hot)$
  read: ^(orders|shop-.*|amq\.topic|rule:hot)$
  topics:
  - filter: orders/#
    publish: true
    subscribe: true
  - filter: sensors/#
    subscribe: true
  - filter: alerts/#
    publish: true
  userRef:
    name: shop
  write: ^(orders|amq\.topic|rule:hot)$
status:
  conditions:
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: ""
    observedGeneration: 1
    reason: Synced
    status: "True"
    type: Ready
  observedGeneration: 1
