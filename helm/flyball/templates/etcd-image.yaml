{{- define "flyball.pullPod" -}}
{{- with .root -}}
metadata: {{- include "flyball.podMetadata" (dict "root" . "component" "etcd-image") | nindent 2 }}
spec:
  {{- include "flyball.podSpec" (dict "root" . "component" "etcd-image") | nindent 2 }}
  automountServiceAccountToken: false
  restartPolicy: Never
  securityContext: {{ include "flyball.podSecurityContext" . }}
  {{- if $.pullsOwn }}
  initContainers:
  - name: flyball
    image: {{ include "flyball.ownImage" . }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    args: [--version]
    resources: {{- toYaml .Values.etcd.resources | nindent 6 }}
    securityContext: {{- include "flyball.restricted" . | nindent 6 }}
  {{- end }}
  containers:
  - name: etcd
    image: {{ include "flyball.image" .Values.etcd }}
    imagePullPolicy: {{ .Values.etcd.image.pullPolicy }}
    command: [etcd, --version]
    resources: {{- toYaml .Values.etcd.resources | nindent 6 }}
    securityContext: {{- include "flyball.restricted" . | nindent 6 }}
{{- end }}
{{- end }}
{{- /* If an image for the etcd pods cannot be pulled, the upgrade fails here before it changes anything.
Otherwise a member would stop and not start again. */}}
{{- if not .Values.etcd.endpoints }}
{{- $image := include "flyball.image" .Values.etcd }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-etcd" .Release.Name) | default dict }}
{{- $own := include "flyball.ownImage" . }}
{{- $pod := dig "spec" "template" "spec" (dict) $running }}
{{- $none := list (dict "image" "") }}
{{- $pullsOwn := and (gt (int .Values.etcd.replicas) 1) (ne $own (dig "initContainers" $none $pod | first).image) }}
{{- if or $pullsOwn (ne $image (dig "containers" $none $pod | first).image) }}
{{- $template := include "flyball.pullPod" (dict "root" . "pullsOwn" $pullsOwn) }}
{{- /* A Job's template is immutable, so the name changes with it: `helm template` prints hooks as plain objects. */}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name | trunc 38 }}-pull-etcd-image-{{ sha256sum $template | trunc 8 }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
    app.kubernetes.io/component: etcd-image
  annotations: {helm.sh/hook: pre-upgrade, helm.sh/hook-delete-policy: 'before-hook-creation,hook-succeeded'}
spec:
  backoffLimit: 0
  # Shorter than Helm's default timeout, so that Helm's error names this Job.
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 3600
  template: {{- $template | nindent 4 }}
{{- end }}
{{- end }}
