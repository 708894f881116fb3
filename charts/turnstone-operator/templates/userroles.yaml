{{- /* Permissions for users with the Kubernetes ClusterRoles view and edit, and read access for tools that bind services. */ -}}
{{- $roles := .Values.userRoles | default (dict "enabled" true) -}} {{- /* helm upgrade --reuse-values knows no values that are new */ -}}
{{- if and $roles.enabled (or $roles.clusterWide (not .Values.namespaces)) -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "operator.fullname" . }}-view
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
- apiGroups: [messaging.turnstone.dev]
  resources: [backups, bans, bindings, devicegroups, devicepolicies, devices, exchanges, links, messagebrokers, operatorpolicies, permissions, policies, provisioningtemplates, queues, roles, rules, subscriptions, topicpolicies, users, virtualhosts] # generated: all kinds
  verbs: [get, list, watch]
- apiGroups: [messaging.turnstone.dev]
  resources: [messagebrokers/scale]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "operator.fullname" . }}-edit
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
- apiGroups: [messaging.turnstone.dev]
  resources: [bans, bindings, devicegroups, devicepolicies, devices, exchanges, links, operatorpolicies, permissions, policies, provisioningtemplates, queues, roles, rules, subscriptions, topicpolicies, users, virtualhosts] # generated: kinds inside brokers
  verbs: [create, update, patch, delete, deletecollection]
{{- if $roles.messageBrokers }}
- apiGroups: [messaging.turnstone.dev]
  resources: [backups, messagebrokers] # generated: other kinds
  verbs: [create, update, patch, delete, deletecollection]
- apiGroups: [messaging.turnstone.dev]
  resources: [messagebrokers/scale]
  verbs: [update, patch]
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "operator.fullname" . }}-service-binding
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    servicebinding.io/controller: "true"
rules:
- apiGroups: [messaging.turnstone.dev]
  resources: [messagebrokers, users]
  verbs: [get, list, watch]
{{- end }}
