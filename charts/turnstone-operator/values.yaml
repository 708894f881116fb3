# Whether this release installs and upgrades the CustomResourceDefinitions. It never deletes them. auto means true, except for those
# that kubectl or another release has installed.
crds:
  enabled: auto

# The name of the release's objects. Empty means RELEASE-turnstone-operator, or the release's name if that contains the chart's.
fullnameOverride: ""

# Labels of all objects and pods.
commonLabels: {}

# Image of the operator. An empty tag is the chart's appVersion. A digest, such as sha256:0123…, pins the image, for example to
# one with a verified signature.
image:
  repository: turnstone-operator
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent

# Default image of MessageBrokers.
brokerImage:
  repository: turnstone-broker
  tag: ""
  digest: ""

imagePullSecrets: []

# Defaults for MessageBrokers: inheritedMetadata, networkPolicy, imagePullSecrets (Secrets in their namespaces), resources, nodeSelector,
# tolerations and priorityClassName, as in their spec. A change restarts no serving pod.
brokerDefaults: {}
# imagePullSecrets: [{name: registry}]

# One replica is the leader, the others are on standby. More than one replica adds a PodDisruptionBudget. When the leader's node is
# lost, a standby replica leads after about 20 seconds; a single replica returns after about a minute and a half.
replicas: 2

# DNS domain of the cluster, for the names in certificates.
clusterDomain: cluster.local

# Whether the cluster has the admission plugin OwnerReferencesPermissionEnforcement, with which the operator needs the permission
# to delete Secrets, ConfigMaps and ServiceAccounts in order to change their owners. auto means true on OpenShift, else false.
ownerReferencesPermissionEnforcement: auto

# A ValidatingAdmissionPolicy that limits the operator's writes to its own objects; see docs/kubernetes/install.md. It needs the
# permission to create such policies, so auto means true unless the release is limited to some namespaces. A cluster without the API gets none.
admissionPolicy:
  enabled: auto

# Namespaces to serve. Empty means the whole cluster, with a ClusterRole; otherwise a Role in each of them.
namespaces: []

# ClusterRoles aggregated to view and edit: view reads all kinds, edit changes topology objects and, with messageBrokers,
# brokers. A third ClusterRole lets controllers of service bindings read MessageBrokers and Users. A release limited to some
# namespaces creates them only with clusterWide, because that takes the permission to create ClusterRoles.
userRoles:
  enabled: true
  messageBrokers: false
  clusterWide: false

# debug, info, warn or error
logLevel: info

# How long the deletion of an object waits for a broker that does not answer. Empty means 5m.
deletionTimeout: ""

# Owner name recorded on objects in brokers. Must differ between operators that share a broker.
owner: turnstone-operator

# Half the number of concurrent writes to the API server.
workers: 16

# Networks that connection Secrets may point to, such as 10.0.0.0/8. Empty forbids connection Secrets.
connectionNetworks: []

# Maximum Queue status updates per second, across all brokers, for changes of depth, consumers or rates.
queueStatusWrites: 10

resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 512Mi}

# The operator's ServiceAccount. An empty name means the name of the release's objects.
serviceAccount:
  create: true
  name: ""
  annotations: {}

# Further arguments and environment variables of the operator's container.
extraArgs: []
extraEnv: []

podLabels: {}
podAnnotations: {}
# Fields that are added to runAsNonRoot and the seccomp profile RuntimeDefault, or replace them.
podSecurityContext: {}
# Empty spreads the pods over the nodes.
topologySpreadConstraints: []
nodeSelector: {}
# The pods leave a lost node after 10 seconds, unless a toleration here says otherwise.
tolerations: []
affinity: {}
priorityClassName: ""

# Resources for prometheus-operator (requires its CRDs): PodMonitors for the operator and each listed broker, and alerts, with
# runbooks in docs/runbooks.
monitoring:
  enabled: true
  # Labels by which Prometheus chooses PodMonitors and PrometheusRules.
  labels: {}
  interval: 30s
  rules:
    enabled: true
    # Names of alerts to leave out.
    disabled: []
    # Base URL of the runbooks that alerts link to.
    runbooks: https://github.com/turnstone-mq/turnstone/blob/main/docs/runbooks
  # allBrokers gives every broker that the operator runs a PodMonitor, and a user of its own for it; perQueue adds a series for each queue.
  allBrokers: false
  perQueue: false
  # Brokers to scrape one by one instead. userSecret is the Secret, in the broker's namespace, of a User with the tag monitoring; perQueue adds a
  # series for each queue. caSecret (key ca.crt) and serverName are for a broker whose certificate is not of its own authority.
  brokers: []
  # - {namespace: messaging, name: broker, userSecret: prometheus-user-credentials, perQueue: false}

# Grafana dashboards, as ConfigMaps with the label that Grafana's sidecar looks for.
dashboards:
  enabled: false
  labels: {grafana_dashboard: "1"}
  annotations: {}

# NetworkPolicy of the operator. Only the peers in metricsFrom may read its metrics; empty means the namespace monitoring. enabled also
# limits its egress to DNS, the Kubernetes API and brokers.
networkPolicy:
  enabled: false
  metricsFrom: []
  apiServerPorts: [443, 6443]
