{{- if include "operator.hasAdmissionPolicy" . }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .Release.Namespace }}.{{ include "operator.fullname" . }}
  labels: {{- include "operator.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: ["*"]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE, DELETE]
      resources: ["*", pods/eviction]
    excludeResourceRules:
    - apiGroups: [messaging.turnstone.dev, coordination.k8s.io, authentication.k8s.io, authorization.k8s.io]
      apiVersions: ["*"]
      operations: ["*"]
      resources: ["*"]
    - apiGroups: ["", events.k8s.io]
      apiVersions: ["*"]
      operations: ["*"]
      resources: [events]
  matchConditions:
  - name: operator
    expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "operator.serviceAccountName" . }}'
  - name: writes # a dry run tells an operator that may not read Namespaces whether a namespace is being deleted
    expression: "!request.?dryRun.orValue(false)"
  variables:
  - name: evicts
    expression: request.?subResource.orValue('') == 'eviction'
  - name: wasOwn
    expression: >-
      oldObject != null && (
      oldObject.metadata.?labels[?'app.kubernetes.io/managed-by'].orValue('') == 'turnstone-operator' ||
      oldObject.metadata.?ownerReferences.orValue([]).exists(r, r.apiVersion.startsWith('messaging.turnstone.dev/')))
  - name: isOwn
    expression: >-
      object != null && (
      object.metadata.?labels[?'app.kubernetes.io/managed-by'].orValue('') == 'turnstone-operator' ||
      object.metadata.?ownerReferences.orValue([]).exists(r, r.apiVersion.startsWith('messaging.turnstone.dev/')))
  validations:
  - expression: "variables.evicts || (request.operation == 'CREATE' ? variables.isOwn : variables.wasOwn)"
    reason: Forbidden
    message: the operator may write only objects with the label app.kubernetes.io/managed-by=turnstone-operator; add the label to an object that is meant for a broker
  # An eviction has the name of the pod, but not its labels.
  - expression: "!variables.evicts || request.name.matches('-[0-4]$')"
    reason: Forbidden
    message: the operator may evict only pods that are named like the pods of a broker
  - expression: "request.resource.resource != 'secrets' || object == null || object.?type.orValue('') != 'kubernetes.io/service-account-token'"
    reason: Forbidden
    message: the operator may not request the token of a ServiceAccount
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .Release.Namespace }}.{{ include "operator.fullname" . }}
  labels: {{- include "operator.labels" . | nindent 4 }}
spec:
  policyName: {{ .Release.Namespace }}.{{ include "operator.fullname" . }}
  validationActions: [Deny]
{{- end }}
