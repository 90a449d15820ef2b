{{- /* Common labels of the chart's objects. */}}
{{- define "flyball.labels" -}}
{{ include "flyball.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/part-of: flyball
{{- end }}

{{- /* Selectors cannot be changed after they are created. */}}
{{- define "flyball.selector" -}}
app.kubernetes.io/name: flyball
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "flyball.account" -}}
{{ .Values.serviceAccount.name | default .Release.Name }}
{{- end }}

{{- /* An image reference from the values. A digest overrides `tag`. */}}
{{- define "flyball.image" -}}
{{ .image.repository }}{{ if .image.digest }}@{{ .image.digest }}{{ else }}:{{ .tag }}{{ end }}
{{- end }}

{{- define "flyball.ownImage" -}}
{{ include "flyball.image" (dict "image" .Values.image "tag" (.Values.image.tag | default .Chart.AppVersion)) }}
{{- end }}

{{- /* The default tag has no "v", because it also applies to the mirrors of users who set only the repository. */}}
{{- define "flyball.etcdImage" -}}
{{- $image := .Values.etcd.image -}}
{{- $isOfficial := has $image.repository (list "gcr.io/etcd-development/etcd" "quay.io/coreos/etcd") -}}
{{- $prefix := and $isOfficial (regexMatch "^[0-9]" (toString $image.tag)) | ternary "v" "" -}}
{{- if and $isOfficial $image.digest -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-etcd" .Release.Name) -}}
{{- if contains (printf "\"flyball.dev/etcd@%s\"" $image.digest) (toJson $running.spec) -}}
{{- fail "etcd.image.digest pins an image of flyball.dev/etcd: set etcd.image.repository=flyball.dev/etcd, or change the digest" -}}
{{- end -}}
{{- end -}}
{{ include "flyball.image" (dict "image" $image "tag" (print $prefix $image.tag)) }}
{{- end }}

{{- define "flyball.control" -}}
https://{{ .Release.Name }}.{{ .Release.Namespace }}.svc:15590
{{- end }}

{{- define "flyball.etcd" -}}
{{- if .Values.etcd.endpoints }}{{ join "," .Values.etcd.endpoints }}{{ else }}{{ $root := . }}{{ range $i := until (int .Values.etcd.replicas) }}{{ if $i }},{{ end }}https://{{ $root.Release.Name }}-etcd-{{ $i }}.{{ $root.Release.Name }}-etcd.{{ $root.Release.Namespace }}.svc:2379{{ end }}{{ end -}}
{{- end }}

{{- /* Environment variables for connecting to etcd. The container must mount etcd.tlsSecret at /etc/etcd. */}}
{{- define "flyball.etcdEnv" -}}
- {name: FLYBALL_ETCD, value: '{{ include "flyball.etcd" . }}'}
{{- with .Values.etcd }}
{{- with .prefix }}
- {name: FLYBALL_ETCD_PREFIX, value: {{ quote . }}}
{{- end }}
{{- if .endpoints }}
{{- if .tlsSecret }}
- {name: FLYBALL_ETCD_CA, value: /etc/etcd/ca.crt}
{{- end }}
{{- if .userSecret }}
- {name: FLYBALL_ETCD_USER, valueFrom: {secretKeyRef: {name: {{ .userSecret }}, key: username}}}
- {name: FLYBALL_ETCD_PASSWORD, valueFrom: {secretKeyRef: {name: {{ .userSecret }}, key: password}}}
{{- else if .tlsSecret }}
- {name: FLYBALL_ETCD_CERT, value: /etc/etcd/tls.crt}
- {name: FLYBALL_ETCD_KEY, value: /etc/etcd/tls.key}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The name, namespace and labels of a component's object. */}}
{{- define "flyball.metadata" -}}
name: {{ .name }}
namespace: {{ .root.Release.Namespace | quote }}
labels: {{- include "flyball.labels" .root | nindent 2 }}
  app.kubernetes.io/component: {{ .component }}
{{- end }}

{{- /* The component whose pods are the control plane. */}}
{{- define "flyball.controlPlane" -}}
{{ if (.Values.hub).clusters }}hub{{ else }}operator{{ end }}
{{- end }}

{{- define "flyball.restricted" -}}
runAsNonRoot: true
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- /* "true" on OpenShift, otherwise empty. `helm template` needs --api-versions security.openshift.io/v1. */}}
{{- define "flyball.isOpenShift" -}}
{{ if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}true{{ end }}
{{- end }}

{{- /* The securityContext of a pod that writes to a volume, or whose image may not specify a user. OpenShift assigns these ids
from the namespace's range, and rejects any others. */}}
{{- define "flyball.podSecurityContext" -}}
{{ if include "flyball.isOpenShift" . }}{runAsNonRoot: true}{{ else }}{runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532}{{ end }}
{{- end }}

{{- /* The egress rule of a NetworkPolicy for DNS, in JSON. OpenShift's name servers listen on port 5353, and it has no cache on the node. */}}
{{- define "flyball.dnsEgress" -}}
{{- $isOpenShift := include "flyball.isOpenShift" . | empty | not }}
{{- $networks := dig "dnsNetworks" (list "169.254.0.0/16") .Values.networkPolicy }}
{{- $numbers := list 53 }}
{{- if $isOpenShift }}
{{- $networks = without $networks "169.254.0.0/16" }}
{{- $numbers = empty $networks | ternary (list 5353) (list 53 5353) }}
{{- end }}
{{- $ports := list }}
{{- range $numbers }}
{{- $ports = concat $ports (list (dict "port" . "protocol" "UDP") (dict "port" . "protocol" "TCP")) }}
{{- end }}
{{- $peer := dict "namespaceSelector" (dict "matchLabels" (dict "kubernetes.io/metadata.name" ($isOpenShift | ternary "openshift-dns" "kube-system"))) }}
{{- $to := list $peer }}
{{- range $networks }}{{ $to = append $to (dict "ipBlock" (dict "cidr" .)) }}{{ end }}
{{- if not $isOpenShift }}
{{- $_ := set $peer "podSelector" (dict "matchExpressions" (list (dict "key" "k8s-app" "operator" "In" "values" (list "kube-dns" "coredns" "node-local-dns")))) }}
{{- /* NodeLocal DNSCache also answers on the node at the address of this Service, where no pod selector matches it. */}}
{{- range (lookup "v1" "Service" "kube-system" "kube-dns" | default dict | dig "spec" "clusterIPs" list) }}
{{- if ne . "None" }}{{ $to = append $to (dict "ipBlock" (dict "cidr" (print . (contains ":" . | ternary "/128" "/32")))) }}{{ end }}
{{- end }}
{{- end }}
{{- dict "to" $to "ports" $ports | toJson }}
{{- end }}

{{- /* Labels and annotations for a component's pods. The version label is omitted so that etcd does not restart on upgrades. */}}
{{- define "flyball.podMetadata" -}}
{{- $own := dict "app.kubernetes.io/component" .component "flyball.dev/inject" "disabled" -}}
labels: {{- merge $own (include "flyball.selector" .root | fromYaml) (.labels | default dict) .root.Values.podLabels | toYaml | nindent 2 }}
{{- $platform := dict }}
{{- /* If the service account has a more permissive SCC, such as anyuid, that SCC would not assign user and group ids. */}}
{{- if include "flyball.isOpenShift" .root }}{{ $platform = dict "openshift.io/required-scc" "restricted-v2" }}{{ end }}
{{- with merge (.annotations | default dict) .root.Values.podAnnotations $platform }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* The fields of the pod spec that all components share. */}}
{{- define "flyball.podSpec" -}}
{{- $selector := dict "matchLabels" (merge (dict "app.kubernetes.io/component" .component) (include "flyball.selector" .root | fromYaml)) -}}
enableServiceLinks: false
{{- with .root.Values }}
{{- with .imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 0 }}
{{- end }}
{{- with .nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .tolerations }}
tolerations: {{- toYaml . | nindent 0 }}
{{- end }}
{{- with .affinity }}
affinity: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with .topologySpreadConstraints }}
topologySpreadConstraints:
{{- range . }}
- {{- merge (dict) . (dict "labelSelector" $selector) | toYaml | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The hours to allow between two runs of this cron schedule, by its coarsest field. Without a schedule, it is a day. */}}
{{- define "flyball.backupGapHours" -}}
{{- $named := dict "" "0 0 * * *" "@hourly" "0 * * * *" "@weekly" "0 0 * * 0" "@monthly" "0 0 1 * *" "@yearly" "0 0 1 1 *" "@annually" "0 0 1 1 *" }}
{{- $fields := regexSplit " +" (get $named . | default . | trim | replace "?" "*") -1 }}
{{- if ne (len $fields) 5 }}24
{{- else if ne (index $fields 3) "*" }}8784
{{- else if ne (index $fields 2) "*" }}744
{{- else if ne (index $fields 4) "*" }}168
{{- else if ne (index $fields 1) "*" }}24
{{- else }}1
{{- end }}
{{- end }}
