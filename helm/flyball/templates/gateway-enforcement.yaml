{{- /* A CEL expression: whether `pod` claims to be a gateway, a relay or a confined caller, in a namespace that has such pods. */}}
{{- define "flyball.isGatewayPod" -}}
{{- $gateways := include "flyball.gateways" .root | fromYaml }}
{{- $confined := list }}
{{- range $namespace, $gateway := $gateways }}{{ if .confineCallers }}{{ $confined = append $confined $namespace }}{{ end }}{{ end -}}
({{ .pod }}.metadata.?labels[?'app.kubernetes.io/component'].orValue('') == 'gateway' &&
{{ .pod }}.metadata.?labels[?'app.kubernetes.io/name'].orValue('') == 'flyball'
? request.namespace in {{ keys $gateways | sortAlpha | toJson }}
: {{ .pod }}.metadata.?labels[?'app.kubernetes.io/component'].orValue('') == 'relay' &&
{{ .pod }}.metadata.?labels[?'app.kubernetes.io/name'].orValue('') == 'flyball'
? request.namespace in {{ include "flyball.fences" .root | fromYaml | keys | sortAlpha | toJson }}
: request.namespace in {{ toJson $confined }} && {{ .pod }}.metadata.?labels[?'flyball.dev/gateway-caller'].orValue('') == 'true' &&
!{{ .pod }}.spec.?initContainers.orValue([]).exists(c, c.name == 'flyball'))
{{- end }}
{{- if or (include "flyball.gateways" . | fromYaml) (include "flyball.fences" . | fromYaml) }}
# In namespaces with the label flyball.dev/enforce=true, this policy replaces that of enforcement.yaml for the pods that need
# no sidecar: gateways and relays, which may run only Flyball, and the callers that a NetworkPolicy confines.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .Release.Name }}-enforce-gateways
  labels: {{- include "flyball.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector: {matchLabels: {flyball.dev/enforce: 'true'}}
    resourceRules:
    - {apiGroups: [''], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [pods, pods/ephemeralcontainers]}
  matchConditions:
  - name: is-gateway-or-caller
    expression: >-
      {{- include "flyball.isGatewayPod" (dict "root" . "pod" "object") | nindent 6 }} || request.operation == 'UPDATE' &&
      {{- include "flyball.isGatewayPod" (dict "root" . "pod" "oldObject") | nindent 6 }}
  variables:
  - name: component
    expression: object.metadata.?labels[?'app.kubernetes.io/component'].orValue('')
  - name: isOwn
    expression: >-
      variables.component in ['gateway', 'relay'] &&
      object.metadata.?labels[?'app.kubernetes.io/name'].orValue('') == 'flyball'
  validations:
  - expression: >-
      request.operation == 'UPDATE' || !variables.isOwn || !has(object.spec.initContainers) && !has(object.spec.hostAliases) &&
      object.spec.containers.all(c, c.name == 'flyball' &&
      (c.image.startsWith('{{ .Values.image.repository }}:') || c.image.startsWith('{{ .Values.image.repository }}@')) &&
      !has(c.command) && !has(c.envFrom) && (variables.component == 'relay' ? c.?args.orValue([]) == ['relay'] :
      c.?args.orValue([]) == ['serve'] &&
      c.?env.orValue([]).filter(e, e.name == 'FLYBALL_CONTROL').map(e, e.?value.orValue('')) == ['{{ include "flyball.control" . }}']) &&
      !c.?env.orValue([]).exists(e, e.name.matches('^(NODE|LD|OPENSSL)_')) &&
      !c.?lifecycle.?postStart.hasValue() && !c.?lifecycle.?preStop.?exec.hasValue() &&
      !c.?livenessProbe.?exec.hasValue() && !c.?readinessProbe.?exec.hasValue() && !c.?startupProbe.?exec.hasValue() &&
      c.?volumeMounts.orValue([]).all(m, m.mountPath.startsWith('/var/run/') && !m.mountPath.contains('..')))
    message: a gateway or relay in this namespace may run only the unmodified Flyball container (label flyball.dev/enforce)
  - expression: >-
      request.operation == 'CREATE' || !variables.isOwn || request.?subResource.orValue('') != 'ephemeralcontainers' &&
      object.spec.containers.map(c, c.image) == oldObject.spec.containers.map(c, c.image)
    message: the containers of a gateway or relay may not be changed (label flyball.dev/enforce)
  - expression: >-
      request.operation == 'UPDATE' || !object.spec.?hostNetwork.orValue(false) && !object.spec.?hostPID.orValue(false)
    message: hostNetwork and hostPID may not be enabled for a gateway or its callers (label flyball.dev/enforce)
  - expression: >-
      request.operation == 'CREATE' || ['flyball.dev/gateway-caller', 'app.kubernetes.io/name', 'app.kubernetes.io/component']
      .all(k, object.metadata.?labels[?k].orValue('') == oldObject.metadata.?labels[?k].orValue(''))
    message: the labels that identify a gateway or its callers may not be changed (label flyball.dev/enforce)
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .Release.Name }}-enforce-gateways
  labels: {{- include "flyball.labels" . | nindent 4 }}
spec:
  policyName: {{ .Release.Name }}-enforce-gateways
  validationActions: [Deny]
{{- end }}
