{{- /* The operator fills in caBundle. */}}
{{- define "flyball.webhook" -}}
admissionReviewVersions: [v1]
sideEffects: NoneOnDryRun
timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
reinvocationPolicy: IfNeeded
matchPolicy: Equivalent
{{- end }}
{{- define "flyball.hasSidecar" -}}
object.spec.?initContainers.orValue([]).exists(c, c.name == 'flyball' && c.?restartPolicy.orValue('') == 'Always')
{{- end }}
{{- /* Pods that already have a sidecar, or that opt out as Flyball's own do, must start while no replica is available. */}}
{{- define "flyball.needsSidecar" -}}
- name: has-no-sidecar
  expression: "!{{ include "flyball.hasSidecar" . }}"
- name: has-not-opted-out
  expression: >-
    [[object.metadata.?labels[?'flyball.dev/inject'].orValue(''), object.metadata.?annotations[?'flyball.dev/inject'].orValue('')]]
    .all(choices, !choices.exists(c, c in ['disabled', 'false']) &&
    (choices != ['', ''] || object.metadata.?labels[?'flyball.dev/gateway-caller'].orValue('') != 'true'))
{{- end }}
{{- /* Otherwise AKS edits each namespaceSelector, and the next server-side apply conflicts. Its edit protects system
namespaces, whose pods are sent to these webhooks only if they opt in. */}}
{{- define "flyball.webhookAnnotations" -}}
{admissions.enforcer/disabled: 'true'}
{{- end }}
{{- if not (.Values.hub).clusters }}
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
  annotations: {{ include "flyball.webhookAnnotations" . }}
webhooks:
# Injects the sidecar into pods in namespaces that opt in.
- name: namespaces.flyball.dev
  {{- include "flyball.webhook" . | nindent 2 }}
  failurePolicy: {{ .Values.webhook.failurePolicy }}
  rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  clientConfig: {service: {namespace: {{ .Release.Namespace }}, name: {{ .Release.Name }}, path: /pods}}
  namespaceSelector:
    matchExpressions:
    - {key: flyball.dev/inject, operator: In, values: [enabled, 'true']}
    - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, {{ .Release.Namespace }}]}
  matchConditions: {{- include "flyball.needsSidecar" . | nindent 2 }}
# Injects the sidecar into pods that opt in individually, in any namespace, and into the pods of fenced namespaces.
- name: pods.flyball.dev
  {{- include "flyball.webhook" . | nindent 2 }}
  failurePolicy: {{ .Values.webhook.failurePolicy }}
  rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  clientConfig: {service: {namespace: {{ .Release.Namespace }}, name: {{ .Release.Name }}, path: /pods}}
  namespaceSelector:
    matchExpressions:
    - {key: flyball.dev/inject, operator: NotIn, values: [enabled, 'true']}
    - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, {{ .Release.Namespace }}]}
  matchConditions: {{- include "flyball.needsSidecar" . | nindent 2 }}
  - name: asks-for-it
    expression: >-
      {{- with include "flyball.fences" . | fromYaml }}
      request.namespace in {{ keys . | sortAlpha | toJson }} ||
      {{- end }}
      (has(object.metadata.labels) && 'flyball.dev/inject' in object.metadata.labels) ||
      (has(object.metadata.annotations) && 'flyball.dev/inject' in object.metadata.annotations)
# Validates policies, and records in each one who changed it.
- name: policies.flyball.dev
  {{- include "flyball.webhook" . | nindent 2 }}
  failurePolicy: Ignore
  rules:
  - apiGroups: [flyball.dev]
    apiVersions: ['*']
    operations: [CREATE, UPDATE, DELETE]
    resources: [ratelimitpolicies, clusterratelimitpolicies]
  clientConfig: {service: {namespace: {{ .Release.Namespace }}, name: {{ .Release.Name }}, path: /policies}}
# Detects `helm uninstall`, so that policies stop reporting that they are enforced.
- name: uninstall.flyball.dev
  admissionReviewVersions: [v1]
  sideEffects: NoneOnDryRun
  timeoutSeconds: 20
  failurePolicy: Ignore
  rules: [{apiGroups: [''], apiVersions: [v1], operations: [DELETE], resources: [configmaps]}]
  clientConfig: {service: {namespace: {{ .Release.Namespace }}, name: {{ .Release.Name }}, path: /uninstall}}
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}}}
  objectSelector: {matchLabels: {app.kubernetes.io/name: flyball, app.kubernetes.io/component: uninstall}}
# Completes a pod that has a sidecar, from the webhooks above or from `flyball inject`. It governs the containers that other
# webhooks add, and connects the sidecar to the relay of a fence.
- name: sidecars.flyball.dev
  {{- include "flyball.webhook" . | nindent 2 }}
  failurePolicy: Ignore
  rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  clientConfig: {service: {namespace: {{ .Release.Namespace }}, name: {{ .Release.Name }}, path: /pods}}
  namespaceSelector:
    matchExpressions:
    - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, {{ .Release.Namespace }}]}
  matchConditions:
  - name: has-sidecar
    expression: {{ include "flyball.hasSidecar" . }}
---
# Reports the sender of an AdminRequest to an operator. This is a validating webhook, because the object has no uid
# before that phase.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
  annotations: {{ include "flyball.webhookAnnotations" . }}
webhooks:
- name: admin.flyball.dev
  admissionReviewVersions: [v1]
  sideEffects: NoneOnDryRun
  timeoutSeconds: 20
  failurePolicy: Fail
  rules: [{apiGroups: [flyball.dev], apiVersions: ['*'], operations: [CREATE], resources: [adminrequests]}]
  clientConfig: {service: {namespace: {{ .Release.Namespace }}, name: {{ .Release.Name }}, path: /admin}}
{{- end }}
