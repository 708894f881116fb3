# Nothing larger than a megabyte below orders, over MQTT as over AMQP.
apiVersion: messaging.turnstone.dev/v1
kind: TopicPolicy
metadata:
  name: orders
spec:
  brokerRef: {name: broker}
  filter: orders/#
  maxQoS: 1
  retainAllowed: false
  maxPayloadBytes: 1048576
