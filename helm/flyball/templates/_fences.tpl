{{- /* The fences by namespace, with their defaults, in YAML. _gateways.tpl says why the defaults have their own file. */}}
{{- define "flyball.fences" -}}
{{- $all := dict }}
{{- range $namespace, $given := .Values.fences }}
{{- if and (kindIs "map" $given) (dig "enabled" true $given) }}
{{- $path := print "fences." $namespace }}
{{- if ($.Values.hub).clusters }}{{ fail (print $path ": a hub cannot have fences: set this value in the release of the cluster's control plane") }}{{ end }}
{{- if has $namespace (list "kube-system" $.Release.Namespace) }}{{ fail (print $path ": pods in this namespace get no sidecar: run the agents in another one") }}{{ end }}
{{- $_ := set $all $namespace (mergeOverwrite ($.Files.Get "fence-values.yaml" | fromYaml) $given) }}
{{- end }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{- /* The opt-out is part of the selector, so that a fenced pod cannot get the relay's egress by copying its other labels. */}}
{{- define "flyball.relaySelector" -}}
{{ merge (dict "app.kubernetes.io/component" "relay" "flyball.dev/inject" "disabled") (include "flyball.selector" . | fromYaml) | toJson }}
{{- end }}

{{- /* The name, namespace and labels of a fence's object. */}}
{{- define "flyball.fenceMetadata" -}}
name: {{ .name | default "flyball-relay" }}
namespace: {{ quote .namespace }}
labels: {{- include "flyball.labels" .root | nindent 2 }}
  app.kubernetes.io/component: relay
{{- end }}

{{- /* Everything that the pods of a fenced namespace may reach, as a JSON list of egress rules. */}}
{{- define "flyball.fenceEgress" -}}
{{- $relay := dict "podSelector" (dict "matchLabels" (include "flyball.relaySelector" .root | fromJson)) }}
{{- $operators := dict "matchLabels" (merge (dict "app.kubernetes.io/component" "operator") (include "flyball.selector" .root | fromYaml)) }}
{{- $control := dict "namespaceSelector" (dict "matchLabels" (dict "kubernetes.io/metadata.name" .root.Release.Namespace)) "podSelector" $operators }}
{{- $rules := list (include "flyball.dnsEgress" .root | fromJson) (dict "to" (list $relay) "ports" (list (dict "port" 15586))) (dict "to" (list $control) "ports" (list (dict "port" 15590))) }}
{{- concat $rules .fence.egress | toJson }}
{{- end }}
