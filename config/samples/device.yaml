# The operator writes its token into the Secret gateway-1-device-credentials. It can connect once the broker has spec.fleets.
apiVersion: messaging.turnstone.dev/v1
kind: Device
metadata:
  name: gateway-1
spec:
  brokerRef: {name: broker}
  groups: [gateways]
  attributes: {site: north}
