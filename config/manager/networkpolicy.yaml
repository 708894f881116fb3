# Only the namespace monitoring may read the operator's metrics.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: turnstone-operator
  namespace: turnstone-system
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: turnstone-operator
      app.kubernetes.io/instance: turnstone-operator
  policyTypes: [Ingress]
  ingress:
  - ports: # kubelet asks
    - {port: health, protocol: TCP}
  - ports:
    - {port: metrics, protocol: TCP}
    from:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}
