apiVersion: messaging.turnstone.dev/v1
kind: TopicPolicy
metadata:
  generation: 2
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
status:
  conditions:
  - lastTransitionTime: "2026-01-01T00:00:00Z"
    message: ""
    observedGeneration: 1
    reason: Synced
    status: "True"
    type: Ready
  observedGeneration: 1
