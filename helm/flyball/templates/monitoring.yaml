{{- with .Values.monitoring }}
{{- $labels := merge (include "flyball.labels" $ | fromYaml) .labels | toYaml }}
{{- $isHub := ($.Values.hub).clusters }}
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
    - {key: app.kubernetes.io/component, operator: In, values: [{{ include "flyball.controlPlane" $ }}, etcd]}
  podMetricsEndpoints:
  {{- if $isHub }}
  # The alerts use this label to distinguish a hub from a cluster's control plane.
  - {port: health, relabelings: [{action: replace, targetLabel: control_plane, replacement: hub}]}
  - {port: metrics, relabelings: [{action: replace, targetLabel: control_plane, replacement: hub}]}
  {{- else }}
  - {port: health}
  - {port: metrics}
---
# Scrapes every pod with a sidecar, in any namespace. No other pod has a port with this name.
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
{{- end }}
{{- if .alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $.Release.Name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
{{- $schedule := ($.Values.backup).schedule | default "" }}
{{- $alerts := $.Files.Get "alerts.yaml" | replace "docs/help/runbook.md#" (printf "%s#" (($.Values.notices).runbookUrl | default "docs/help/runbook.md")) }}
{{- $groups := ($alerts | replace "> 26 * 3600" (printf "> %d * 3600" (include "flyball.backupGapHours" $schedule | int | add 2)) | fromYaml).groups }}
{{- $rules := list }}
{{- range (first $groups).rules }}
{{- /* Whoever runs their own etcd may back it up with etcd's tools, which Flyball cannot see. */}}
{{- if or (ne .alert "FlyballBackupMissing") $schedule (not $.Values.etcd.endpoints) }}
{{- $rules = append $rules . }}
{{- end }}
{{- end }}
{{- if $isHub }}
spec:
  groups:
  - name: flyball-hub
    rules:
    {{- range $rules }}
    {{- if contains `control_plane!="hub"` .expr }}
    {{- $own := dict "expr" (replace `control_plane!="hub"` `control_plane="hub"` .expr) "labels" (dict "control_plane" "hub") }}
    - {{ merge $own . | toJson }}
    {{- end }}
    {{- end }}
{{- else }}
{{- $_ := set (first $groups) "rules" $rules }}
spec: {{- dict "groups" $groups | toYaml | nindent 2 }}
{{- end }}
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
