apiVersion: messaging.turnstone.dev/v1
kind: TopicPolicy
metadata:
  annotations:
    messaging.turnstone.dev/plan: "true"
  generation: 1
  name: example
  namespace: default
spec:
  autoSubscribe:
  - filter: commands/%c
    qos: 1
  brokerRef:
    name: broker
  filter: old/+/data/#
  rewrite:
    publish: true
    to: data/{1}/{#}
