{{- if .Capabilities.APIVersions.Has "networking.k8s.io/v1" }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "operator.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "operator.selector" . | nindent 6 }}
  policyTypes: [Ingress{{ if .Values.networkPolicy.enabled }}, Egress{{ end }}]
  ingress:
  - ports: # kubelet asks
    - {port: health, protocol: TCP}
  - ports:
    - {port: metrics, protocol: TCP}
    {{- with .Values.networkPolicy.metricsFrom }}
    from: {{- toYaml . | nindent 4 }}
    {{- else }}
    from:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}
    {{- end }}
  {{- if .Values.networkPolicy.enabled }}
  egress:
  - ports: # names; the pods that answer have port 5353 on OpenShift
    - {port: 53, protocol: UDP}
    - {port: 53, protocol: TCP}
    - {port: 5353, protocol: UDP}
    - {port: 5353, protocol: TCP}
  - ports: # the Kubernetes API
    {{- range .Values.networkPolicy.apiServerPorts }}
    - {port: {{ . }}, protocol: TCP}
    {{- end }}
  - ports: # admin APIs of brokers
    - {port: 15671, protocol: TCP}
  {{- end }}
{{- end }}
