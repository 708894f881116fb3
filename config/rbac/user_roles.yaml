# Permissions for users with the Kubernetes ClusterRoles view and edit, and read access for tools that bind services.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: turnstone-operator-view
  labels:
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
  name: turnstone-operator-edit
  labels:
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
- apiGroups: [messaging.turnstone.dev]
  resources: [bans, bindings, devicegroups, devicepolicies, devices, exchanges, links, operatorpolicies, permissions, policies, provisioningtemplates, queues, roles, rules, subscriptions, topicpolicies, users, virtualhosts] # generated: kinds inside brokers
  verbs: [create, update, patch, delete, deletecollection]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: turnstone-operator-service-binding
  labels:
    servicebinding.io/controller: "true"
rules:
- apiGroups: [messaging.turnstone.dev]
  resources: [messagebrokers, users]
  verbs: [get, list, watch]
