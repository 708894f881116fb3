# The link of "Another broker of the cluster" in docs/kubernetes/links.md.
apiVersion: v1
kind: Namespace
metadata:
  name: linked
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata: {name: edge}
spec: {storage: {size: 1Gi}}
---
apiVersion: messaging.turnstone.dev/v1
kind: MessageBroker
metadata: {name: center}
spec: {storage: {size: 1Gi}}
---
apiVersion: messaging.turnstone.dev/v1
kind: VirtualHost
metadata: {name: shop}
spec: {brokerRef: {name: center}}
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata: {name: out}
spec: {brokerRef: {name: edge}}
---
apiVersion: messaging.turnstone.dev/v1
kind: Queue
metadata: {name: orders}
spec: {brokerRef: {name: center}, vhost: shop}
---
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata: {name: forwarder}
spec: {brokerRef: {name: edge}}
---
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata: {name: forwarder}
spec: {brokerRef: {name: edge}, userRef: {name: forwarder}, configure: ".*", read: ".*", write: ".*"}
---
apiVersion: messaging.turnstone.dev/v1
kind: User
metadata: {name: from-edge}
spec: {brokerRef: {name: center}}
---
apiVersion: messaging.turnstone.dev/v1
kind: Permission
metadata: {name: from-edge}
spec: {brokerRef: {name: center}, userRef: {name: from-edge}, vhost: shop, configure: ".*", read: ".*", write: ".*"}
---
apiVersion: messaging.turnstone.dev/v1
kind: Link
metadata: {name: out}
spec: {brokerRef: {name: edge}, userRef: {name: forwarder}, source: {queue: out}, target: {userRef: {name: from-edge}, queue: orders}}
