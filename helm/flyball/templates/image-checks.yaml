{{- /* Hooks that start an image before Helm changes anything, so that a missing image fails the command. */}}

{{- define "flyball.imageCheckPod" -}}
{{- with .root -}}
metadata: {{- include "flyball.podMetadata" $ | nindent 2 }}
spec:
  {{- include "flyball.podSpec" $ | nindent 2 }}
  automountServiceAccountToken: false
  restartPolicy: Never
  securityContext: {{ include "flyball.podSecurityContext" . }}
  {{- if $.checksOwn }}
  {{ if $.checksEtcd }}initContainers{{ else }}containers{{ end }}:
  - name: flyball
    image: {{ include "flyball.ownImage" . }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    args: [--version]
    resources: {{- toYaml ($.checksEtcd | ternary .Values.etcd.resources .Values.resources) | nindent 6 }}
    securityContext: {{- include "flyball.restricted" . | nindent 6 }}
  {{- end }}
  {{- if $.checksEtcd }}
  containers:
  - name: etcd
    image: {{ include "flyball.etcdImage" . }}
    imagePullPolicy: {{ .Values.etcd.image.pullPolicy }}
    command: [etcd, --version]
    resources: {{- toYaml .Values.etcd.resources | nindent 6 }}
    securityContext: {{- include "flyball.restricted" . | nindent 6 }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* `seconds` must be shorter than Helm's default timeout, so that Helm's error names the Job. */}}
{{- define "flyball.imageCheck" }}
{{- $template := include "flyball.imageCheckPod" . }}
{{- /* A Job's template is immutable, so the name changes with it: `helm template` prints hooks as plain objects. */}}
{{- $suffix := printf "-%s-%s" .name (sha256sum $template | trunc 8) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .root.Release.Name | trunc (sub 63 (len $suffix) | int) | trimSuffix "." }}{{ $suffix }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels: {{- include "flyball.labels" .root | nindent 4 }}
    app.kubernetes.io/component: {{ .component }}
  annotations: {helm.sh/hook: {{ quote .hooks }}, helm.sh/hook-delete-policy: 'before-hook-creation,hook-succeeded'}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ .seconds }}
  ttlSecondsAfterFinished: 3600
  template: {{- $template | nindent 4 }}
{{- end }}

{{- $own := include "flyball.ownImage" . }}
{{- $none := list (dict "image" "") }}

{{- /* No node can pull this image, so there is no download to wait for. Helm prints nothing of a failed hook but its
name, so the name gives the fix. */}}
{{- if hasPrefix "flyball.invalid/" $own }}
{{- $running := lookup "apps/v1" "Deployment" .Release.Namespace .Release.Name | default dict }}
{{- if ne $own (dig "spec" "template" "spec" "containers" $none $running | first).image }}
{{- include "flyball.imageCheck" (dict "root" . "name" "needs-its-image--run-make-image" "component" "local-image"
  "hooks" "pre-install,pre-upgrade" "seconds" 60 "checksOwn" true "checksEtcd" false) }}
{{- end }}
{{- end }}

{{- /* If an image for the etcd pods cannot be pulled, a member would stop and not start again. */}}
{{- if not .Values.etcd.endpoints }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-etcd" .Release.Name) | default dict }}
{{- $pod := dig "spec" "template" "spec" (dict) $running }}
{{- $checksOwn := and (gt (int .Values.etcd.replicas) 1) (ne $own (dig "initContainers" $none $pod | first).image) }}
{{- if or $checksOwn (ne (include "flyball.etcdImage" .) (dig "containers" $none $pod | first).image) }}
{{- include "flyball.imageCheck" (dict "root" . "name" "pull-etcd-image" "component" "etcd-image"
  "hooks" "pre-upgrade" "seconds" 240 "checksOwn" $checksOwn "checksEtcd" true) }}
{{- end }}
{{- end }}
