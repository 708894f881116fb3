apiVersion: messaging.turnstone.dev/v1
kind: DeviceGroup
metadata:
  name: gateways
spec:
  brokerRef: {name: broker}
  policies: [own-topics]
