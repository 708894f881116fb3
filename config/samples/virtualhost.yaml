# A separate namespace in the broker. The default virtual host, /, is built in.
apiVersion: messaging.turnstone.dev/v1
kind: VirtualHost
metadata:
  name: staging
spec:
  brokerRef: {name: broker}
  description: where new versions are tried
  maxQueues: 100
  events: [connected, disconnected]
