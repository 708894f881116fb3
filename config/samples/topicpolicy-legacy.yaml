# Devices that publish to old/ID/data reach data/ID, and each device is subscribed to its commands when it connects.
apiVersion: messaging.turnstone.dev/v1
kind: TopicPolicy
metadata:
  name: legacy
spec:
  brokerRef: {name: broker}
  filter: old/+/data/#
  rewrite:
    to: data/{1}/{#}
    publish: true
  autoSubscribe:
  - filter: commands/%c
    qos: 1
