# A rule that republishes the readings above 30 degrees, and reports those that are not JSON.
apiVersion: messaging.turnstone.dev/v1
kind: Rule
metadata:
  name: hot
spec:
  brokerRef: {name: broker}
  userRef: {name: shop}
  disabled: true
  sql: SELECT payload.temp AS t, clientid FROM "sensors/#" WHERE t > 30
  actions:
  - republish: {topic: "alerts/${clientid}"}
  errorAction:
    republish: {topic: alerts/errors}
