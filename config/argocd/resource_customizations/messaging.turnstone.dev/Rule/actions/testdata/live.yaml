apiVersion: messaging.turnstone.dev/v1
kind: Rule
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  actions:
  - republish:
      topic: alerts/${clientid}
  brokerRef:
    name: broker
  disabled: true
  errorAction:
    republish:
      topic: alerts/errors
  sql: SELECT payload.temp AS t, clientid FROM "sensors/#" WHERE t > 30
  userRef:
    name: shop
