apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  generation: 1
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
    message: another has it
    observedGeneration: 1
    reason: ResourceConflict
    status: "False"
    type: Ready
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: another has it
    observedGeneration: 1
    reason: ResourceConflict
    status: "True"
    type: Stalled
  observedGeneration: 1
