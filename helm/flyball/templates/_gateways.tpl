{{- /* The gateways by namespace, with their defaults, in YAML. The defaults have their own file, because Helm has none for
the entries of a map, and because --reuse-values ignores those that are new in values.yaml. */}}
{{- define "flyball.gateways" -}}
{{- $all := dict }}
{{- range $namespace, $given := .Values.gateways }}
{{- if and (kindIs "map" $given) (dig "enabled" true $given) }}
{{- $gateway := mergeOverwrite ($.Files.Get "gateway-values.yaml" | fromYaml) $given }}
{{- $path := print "gateways." $namespace }}
{{- if ($.Values.hub).clusters }}{{ fail (print $path ": a hub cannot have gateways: set this value in the release of the cluster's control plane") }}{{ end }}
{{- if and $gateway.tlsSecret $gateway.plainHttp }}{{ fail (print $path ": tlsSecret cannot be combined with plainHttp") }}{{ end }}
{{- if not (or $gateway.tlsSecret $gateway.plainHttp) }}{{ fail (print $path ".tlsSecret is required: name a TLS Secret, or set plainHttp=true behind a mesh") }}{{ end }}
{{- if and $gateway.maxReplicas (lt (int $gateway.maxReplicas) (int $gateway.replicas)) }}{{ fail (print $path ".maxReplicas: must be at least replicas, which is " $gateway.replicas) }}{{ end }}
{{- range $gateway.extraEnv }}
{{- if and $gateway.userKeys (eq .name "FLYBALL_USER_KEYS") }}{{ fail (print $path ": userKeys cannot be combined with FLYBALL_USER_KEYS in extraEnv") }}{{ end }}
{{- end }}
{{- range $key := include "flyball.gatewaySelector" $ | fromYaml | keys | concat (list "flyball.dev/inject" "flyball.dev/gateway-caller") }}
{{- if hasKey $gateway.labels $key }}{{ fail (print $path ".labels: " $key " is reserved: select the gateway by another label") }}{{ end }}
{{- end }}
{{- $_ := set $all $namespace $gateway }}
{{- end }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{- define "flyball.gatewaySelector" -}}
{{ merge (dict "app.kubernetes.io/component" "gateway") (include "flyball.selector" . | fromYaml) | toJson }}
{{- end }}

{{- /* The name, namespace and labels of a gateway's object. */}}
{{- define "flyball.gatewayMetadata" -}}
name: flyball-gateway{{ .suffix }}
namespace: {{ quote .namespace }}
labels: {{- include "flyball.labels" .root | nindent 2 }}
  app.kubernetes.io/component: gateway
{{- end }}

{{- /* A map as the value of an environment variable: KEY=VALUE,KEY=VALUE. */}}
{{- define "flyball.pairs" -}}
{{- $pairs := list }}
{{- range $key, $value := . }}{{ $pairs = append $pairs (print $key "=" $value) }}{{ end }}
{{- join "," $pairs | replace "$" "$$" | quote }}
{{- end }}
