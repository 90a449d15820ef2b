{{- $selector := include "flyball.gatewaySelector" . }}
{{- range $namespace, $gateway := include "flyball.gateways" . | fromYaml }}
{{- if $.Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "flyball.gatewayMetadata" (dict "root" $ "namespace" $namespace) | nindent 2 }}
spec:
  podSelector: {matchLabels: {{ $selector }}}
  policyTypes: [Ingress, Egress]
  ingress:
  # Callers may be outside the cluster.
  - ports: [{port: calls}]
  - from: [{podSelector: {matchLabels: {{ $selector }}}}]
    ports: [{port: peers}]
  - from: [{namespaceSelector: {}}]
    ports: [{port: flyball-metrics}]
  egress:
  - {{ include "flyball.dnsEgress" $ }}
  # Allow traffic to providers, and to the control plane, which may be on the host network.
  - ports: [{port: 443}, {port: 15590}]
  - to: [{podSelector: {matchLabels: {{ $selector }}}}]
    ports: [{port: 15444}]
  {{- if .serviceAccountTokens }}
  {{- range $.Values.networkPolicy.apiServerPorts }}
  - ports: [{port: {{ . }}}]
  {{- end }}
  {{- end }}
  {{- range append (values .upstreams) ($.Values.otlp).endpoint | compact | sortAlpha }}
  {{- $url := urlParse . }}
  {{- if regexMatch `^[a-z0-9-]+(\.[a-z0-9-]+\.svc(\..*)?)?$` $url.hostname }}
  {{- /* A NetworkPolicy sees the target port of a Service, which its URL does not show. */}}
  - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ (split "." $url.hostname)._1 | default $namespace | quote }}}}}]
  {{- else }}
  - ports: [{port: {{ $url.host | regexFind ":[0-9]+$" | trimPrefix ":" | default (ternary 443 80 (hasSuffix "https" $url.scheme)) }}}]
  {{- end }}
  {{- end }}
{{- end }}
{{- if .confineCallers }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "flyball.gatewayMetadata" (dict "root" $ "namespace" $namespace "suffix" "-callers") | nindent 2 }}
spec:
  podSelector: {matchLabels: {flyball.dev/gateway-caller: 'true'}}
  policyTypes: [Egress]
  egress:
  - {{ include "flyball.dnsEgress" $ }}
  - to: [{podSelector: {matchLabels: {{ $selector }}}}]
    ports: [{port: 15443}]
{{- end }}
{{- end }}
