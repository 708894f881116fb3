# The operator and its CRDs, from a copy of the chart in Git.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: turnstone-operator
  namespace: argocd
spec:
  project: default
  source:
    repoURL: https://git.example.com/platform.git
    path: charts/turnstone-operator
    targetRevision: main
    helm:
      valuesObject:
        image: {repository: registry.example/team/turnstone-operator, tag: v1}
        brokerImage: {repository: registry.example/team/turnstone-broker, tag: v1}
  destination:
    server: https://kubernetes.default.svc
    namespace: turnstone-system
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    syncOptions: [ServerSideApply=true, CreateNamespace=true]
