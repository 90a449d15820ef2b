{{- if not (.Values.hub).clusters }}
{{- /* Helm creates and deletes this object before it removes anything. The webhook uninstall.flyball.dev reports that
to an operator, which sets the status of policies to Unknown.
A Job would hang the uninstall if its pod cannot start. */}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-uninstall
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
    app.kubernetes.io/component: uninstall
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
