# The operator for the whole cluster, the same objects as those of charts/turnstone-operator.
# Set the images with `kustomize edit set image` and the flag --broker-image.
resources:
- ../crd
- ../rbac
- ../manager
components:
- ../components/admission-policy
labels:
- pairs:
    app.kubernetes.io/name: turnstone-operator
    app.kubernetes.io/instance: turnstone-operator
