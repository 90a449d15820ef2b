{{- if .Values.networkPolicy.enabled }}
{{- $dns := include "flyball.dnsEgress" . | fromYaml }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
    app.kubernetes.io/component: {{ include "flyball.controlPlane" . }}
spec:
  podSelector:
    matchLabels: {{- include "flyball.selector" . | nindent 6 }}
      app.kubernetes.io/component: {{ include "flyball.controlPlane" . }}
  policyTypes: [Ingress, Egress]
  ingress:
  {{- if (.Values.hub).clusters }}
  # Allow traffic from clusters, whose addresses are not known in advance, and from Prometheus.
  - ports: [{port: control}]
  - from: [{namespaceSelector: {}}]
    ports: [{port: health}]
  {{- else }}
  # Allow traffic from sidecars and Prometheus.
  - from: [{namespaceSelector: {}}]
    ports: [{port: control}, {port: health}]
  # Allow traffic from the API server, whose address is not known in advance.
  - ports: [{port: webhook}]
  {{- end }}
  {{- if (.Values.page).url }}
  # Allow traffic from an Ingress or a proxy, which may be outside the cluster. Port forwarding needs no rule.
  - ports: [{port: page}]
  {{- end }}
  {{- if (.Values.approvals).keySecret }}
  - ports: [{port: approvals}]
  {{- end }}
  egress:
  - {{ toJson $dns }}
  {{- with (.Values.otlp).endpoint }}
  - ports: [{port: {{ (urlParse .).host | regexFind ":[0-9]+$" | trimPrefix ":" | default (ternary 443 80 (hasPrefix "https:" .)) }}}]
  {{- end }}
  {{- with .Values.sidecar.pricesUrl }}
  - ports: [{port: {{ (urlParse .).host | regexFind ":[0-9]+$" | trimPrefix ":" | default (ternary 443 80 (hasPrefix "https:" .)) }}}]
  {{- end }}
  {{- range regexFindAll "https?://[^/,?# ]+" ((.Values.approvals).url | default "") -1 }}
  - ports: [{port: {{ (urlParse .).host | regexFind ":[0-9]+$" | trimPrefix ":" | default (ternary 443 80 (hasPrefix "https:" .)) }}}]
  {{- end }}
  {{- with (.Values.hub).url }}
  - ports: [{port: {{ (urlParse .).host | regexFind ":[0-9]+$" | trimPrefix ":" | default 443 }}}]
  {{- end }}
  {{- if (.Values.notices).secret }}
  {{- range .Values.notices.ports }}
  - ports: [{port: {{ . }}}]
  {{- end }}
  {{- end }}
  {{- if not (.Values.hub).clusters }}
  # An operator that has lost etcd asks the others whether they have it.
  - ports: [{port: 15592}]
  {{- end }}
  - ports: [{{ range $i, $port := .Values.networkPolicy.apiServerPorts }}{{ if $i }}, {{ end }}{port: {{ $port }}}{{ end }}]
  {{- range .Values.etcd.endpoints }}
  - ports: [{port: {{ (urlParse .).host | regexFind ":[0-9]+$" | trimPrefix ":" | default (ternary 443 80 (hasPrefix "https:" .)) }}}]
  {{- else }}
  - to:
    - podSelector:
        matchLabels: {{- include "flyball.selector" . | nindent 10 }}
          app.kubernetes.io/component: etcd
    ports: [{port: 2379}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-etcd
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
    app.kubernetes.io/component: etcd
spec:
  podSelector:
    matchLabels: {{- include "flyball.selector" . | nindent 6 }}
      app.kubernetes.io/component: etcd
  policyTypes: [Ingress, Egress]
  ingress:
  - ports: [{port: client}]
    {{- /* Pod selectors do not match pods on the host network. etcd still requires a client certificate. */}}
    {{- if or (.Values.hub).clusters (not .Values.hostNetwork) }}
    from:
    - podSelector:
        matchLabels: {{- include "flyball.selector" . | nindent 10 }}
          app.kubernetes.io/component: {{ include "flyball.controlPlane" . }}
    {{- end }}
  - from:
    - podSelector:
        matchLabels: {{- include "flyball.selector" . | nindent 10 }}
          app.kubernetes.io/component: etcd
    # A member that has lost its data asks the others to replace it.
    ports: [{port: peer}, {port: client}]
  - from: [{namespaceSelector: {}}]
    ports: [{port: metrics}]
  egress:
  - {{ toJson $dns }}
  - to:
    - podSelector:
        matchLabels: {{- include "flyball.selector" . | nindent 10 }}
          app.kubernetes.io/component: etcd
    ports: [{port: 2380}, {port: 2379}]
  {{- end }}
{{- if not (.Values.hub).clusters }}
---
# Network policy for the `helm test` pod.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-test
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
    app.kubernetes.io/component: test
spec:
  podSelector:
    matchLabels: {{- include "flyball.selector" . | nindent 6 }}
      app.kubernetes.io/component: test
  policyTypes: [Ingress, Egress]
  egress:
  - {{ toJson $dns }}
  - ports: [{port: 15590}]
    {{- if not .Values.hostNetwork }}
    to:
    - podSelector:
        matchLabels: {{- include "flyball.selector" . | nindent 10 }}
          app.kubernetes.io/component: operator
    {{- end }}
{{- end }}
{{- end }}
