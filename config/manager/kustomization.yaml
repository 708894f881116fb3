resources:
- namespace.yaml
- deployment.yaml
- networkpolicy.yaml
- poddisruptionbudget.yaml
