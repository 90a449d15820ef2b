{{- with .Values.monitoring }}
{{- $labels := merge (include "flyball.labels" $ | fromYaml) .labels | toYaml }}
{{- if .podMonitors }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $.Release.Name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "flyball.selector" $ | nindent 6 }}
    matchExpressions:
    - {key: app.kubernetes.io/component, operator: In, values: [operator, etcd]}
  podMetricsEndpoints:
  - {port: health}
  - {port: metrics}
---
# Scrapes every pod with a sidecar, in any namespace. No other pod has a port of this name.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $.Release.Name }}-sidecars
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector: {}
  namespaceSelector: {any: true}
  podMetricsEndpoints:
  - {port: flyball-metrics}
{{- end }}
{{- if .alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $.Release.Name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
spec: {{- $.Files.Get "alerts.yaml" | replace "docs/help/runbook.md#" (printf "%s#" (($.Values.notices).runbookUrl | default "docs/help/runbook.md")) | nindent 2 }}
{{- end }}
{{- if .dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $.Release.Name }}-dashboard
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
    grafana_dashboard: '1'
data:
  flyball.json: {{ $.Files.Get "dashboard.json" | quote }}
{{- end }}
{{- end }}
