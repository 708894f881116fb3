# A broker in place of ActiveMQ. OpenWire clients connect to tcp://activemq.default.svc:61616, and STOMP clients to port 61613.
# The Secret activemq-default-user has a login, the URLs, and the certificate authority for the ports with TLS.
apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata:
  name: activemq
spec:
  storage:
    size: 1Gi
  activeMQ: # also turns on OpenWire and STOMP; these values are the defaults
    vhosts: [/]
    virtualTopics:
    - {name: "VirtualTopic.>", prefix: "Consumer.*."}
