apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata:
  name: shop
spec:
  brokerRef: {name: broker}
  userRef: {name: shop}
  # The rule "hot" acts as this user. It needs its queue rule:hot, and the topics that it reads and writes.
  configure: ^(shop-.*|rule:hot)$
  write: ^(orders|amq\.topic|rule:hot)$
  read: ^(orders|shop-.*|amq\.topic|rule:hot)$
  topics:
  - filter: orders/#
    publish: true
    subscribe: true
  - filter: sensors/#
    subscribe: true
  - filter: alerts/#
    publish: true
