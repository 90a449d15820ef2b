{{- if and (not (.Values.hub).clusters) (eq .Values.webhook.failurePolicy "Fail") }}
# Another webhook can opt a pod in after Flyball's was skipped, and the API server does not go back to a skipped webhook.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .Release.Name }}-missing-sidecar
  labels: {{- include "flyball.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
      - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, {{ .Release.Namespace }}]}
    resourceRules:
    - {apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}
  matchConditions: {{- include "flyball.needsSidecar" . | nindent 2 }}
  validations:
  - expression: >-
      !object.metadata.?labels[?'flyball.dev/inject'].hasValue() && !object.metadata.?annotations[?'flyball.dev/inject'].hasValue() ||
      object.metadata.?annotations[?'kubernetes.io/config.mirror'].hasValue()
    message: >-
      this pod asks for the Flyball sidecar, and did not get it. If another webhook sets flyball.dev/inject, set it in the pod
      template or on the namespace instead. Otherwise run kubectl flyball doctor.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .Release.Name }}-missing-sidecar
  labels: {{- include "flyball.labels" . | nindent 4 }}
spec:
  policyName: {{ .Release.Name }}-missing-sidecar
  validationActions: [Deny]
{{- end }}
