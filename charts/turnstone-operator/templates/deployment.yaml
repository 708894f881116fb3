apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "operator.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {{- include "operator.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- toYaml (merge (include "operator.selector" . | fromYaml) (.Values.podLabels | default dict) (.Values.commonLabels | default dict)) | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "operator.serviceAccountName" . }}
      enableServiceLinks: false
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 6 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      tolerations: {{- include "operator.tolerations" . | nindent 6 }}
      topologySpreadConstraints:
      {{- with .Values.topologySpreadConstraints }}
      {{- toYaml . | nindent 6 }}
      {{- else }}
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        matchLabelKeys: [pod-template-hash]
        labelSelector:
          matchLabels: {{- include "operator.selector" . | nindent 12 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- $security := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
      {{- range $key, $value := .Values.podSecurityContext }}{{ $_ := set $security $key $value }}{{ end }}
      securityContext: {{- toYaml $security | nindent 8 }}
      containers:
      - name: operator
        image: {{ include "operator.image" (dict "image" .Values.image "appVersion" .Chart.AppVersion) }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        args:
        - --broker-image={{ include "operator.image" (dict "image" .Values.brokerImage "appVersion" .Chart.AppVersion) }}
        - --namespaces={{ join "," .Values.namespaces }}
        - --cluster-domain={{ .Values.clusterDomain | default "cluster.local" }}
        - --log-level={{ .Values.logLevel }}
        - --deletion-timeout={{ .Values.deletionTimeout | default "5m" }}
        - --workers={{ .Values.workers }}
        - --owner={{ .Values.owner }}
        - --leader-election-id={{ .Release.Name }}
        - --queue-status-writes={{ .Values.queueStatusWrites }}
        {{- with .Values.connectionNetworks }}
        - --connection-networks={{ join "," . }}
        {{- end }}
        {{- with .Values.brokerDefaults }}
        - {{ printf "--broker-defaults=%s" (toJson .) | quote }}
        {{- end }}
        {{- if and .Values.monitoring.enabled .Values.monitoring.allBrokers (include "operator.hasPodMonitor" .) }}
        - {{ printf "--pod-monitors=%s" (dict "labels" .Values.monitoring.labels "interval" .Values.monitoring.interval "perQueue" .Values.monitoring.perQueue | toJson) | quote }}
        {{- end }}
        {{- with .Values.extraArgs }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- with .Values.extraEnv }}
        env: {{- toYaml . | nindent 8 }}
        {{- end }}
        ports:
        - {name: metrics, containerPort: 8080, protocol: TCP}
        - {name: health, containerPort: 8081, protocol: TCP}
        startupProbe:
          httpGet: {path: /healthz, port: health}
          periodSeconds: 2
          failureThreshold: 30
        livenessProbe:
          httpGet: {path: /healthz, port: health}
          periodSeconds: 20
        readinessProbe:
          httpGet: {path: /readyz, port: health}
          periodSeconds: 5
        resources: {{- toYaml .Values.resources | nindent 10 }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
