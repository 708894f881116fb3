# A topic of Service Bus, and a subscription with one rule. Clients of other protocols read the queue invoices/Subscriptions/large.
apiVersion: messaging.turnstone.dev/v1
kind: Exchange
metadata:
  name: invoices
spec:
  brokerRef: {name: broker}
  type: fanout
---
apiVersion: messaging.turnstone.dev/v1
kind: Subscription
metadata:
  name: large
spec:
  brokerRef: {name: broker}
  topic: invoices
  lockDuration: 30s
  rules:
  - name: large
    filter: {sql: amount > 1000}
