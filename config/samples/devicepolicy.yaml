# Each device connects under its own name, and uses its own topics, documents and jobs.
apiVersion: messaging.turnstone.dev/v1
kind: DevicePolicy
metadata:
  name: own-topics
spec:
  brokerRef: {name: broker}
  statements:
  - {actions: [connect], resources: ["${device}"]}
  - {actions: [publish, subscribe, receive], resources: ["telemetry/${device}/*", "$devices/${device}/*"]}
