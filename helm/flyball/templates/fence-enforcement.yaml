{{- with include "flyball.fences" . | fromYaml }}
# In a fenced namespace, only a sidecar may have the token for the relay, and no running pod may leave the fence. The API
# server enforces this itself, even when no replica is running.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $.Release.Name }}-fence
  labels: {{- include "flyball.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: {{ keys . | sortAlpha | toJson }}}]
    resourceRules:
    - {apiGroups: [''], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [pods, pods/ephemeralcontainers, pods/status]}
  variables:
  - name: isFenced
    expression: "!(object.metadata.?labels[?'flyball.dev/inject'].orValue('') in ['disabled', 'false'])"
  - name: inits
    expression: object.spec.?initContainers.orValue([])
  - name: sidecars
    expression: >-
      variables.inits.filter(c, c.name == 'flyball' && !has(c.command) && c.?args.orValue([]) == ['serve'] &&
      (c.image.startsWith('{{ $.Values.image.repository }}:') || c.image.startsWith('{{ $.Values.image.repository }}@')))
  - name: others
    expression: object.spec.containers + variables.inits.filter(c, !variables.sidecars.exists(s, s.name == c.name))
  # The names of the volumes with a token for the relay.
  - name: tokens
    expression: >-
      object.spec.?volumes.orValue([]).filter(v, v.?projected.?sources.orValue([])
      .exists(s, s.?serviceAccountToken.?audience.orValue('') == 'flyball.dev/relay')).map(v, v.name)
  - name: isNew
    expression: request.operation == 'CREATE'
  validations:
  - expression: >-
      !variables.isNew || !variables.isFenced || variables.sidecars.size() > 0 && variables.tokens.size() > 0 ||
      object.metadata.?labels[?'flyball.dev/gateway-caller'].orValue('') == 'true'
    message: >-
      this namespace is fenced, and a pod could reach nothing without the Flyball sidecar and its token. Check that the control plane is
      running. To exempt a pod that is not an agent, give it the label flyball.dev/inject=disabled; the annotation is not enough.
  - expression: >-
      !variables.isNew || variables.others.all(c, c.?volumeMounts.orValue([]).all(m, !(m.name in variables.tokens)))
    message: this namespace is fenced, so only the Flyball sidecar may mount a token with the audience flyball.dev/relay
  - expression: >-
      !variables.isNew || !variables.isFenced || !object.spec.?hostNetwork.orValue(false) &&
      !object.spec.?hostPID.orValue(false) && !object.spec.?shareProcessNamespace.orValue(false) &&
      !object.spec.?volumes.orValue([]).exists(v, has(v.hostPath)) &&
      !variables.others.exists(c, c.?securityContext.?privileged.orValue(false))
    message: >-
      this namespace is fenced, so a pod may not use hostNetwork, hostPID, shareProcessNamespace, hostPath or a privileged
      container, which lead out of the fence. To exempt a pod that is not an agent, label it flyball.dev/inject=disabled.
  - expression: >-
      request.?subResource.orValue('') != 'ephemeralcontainers' || object.spec.?ephemeralContainers.orValue([]).all(c,
      c.?targetContainerName.orValue('') != 'flyball' && c.?volumeMounts.orValue([]).all(m, !(m.name in variables.tokens)))
    message: this namespace is fenced, so a debug container may not target the Flyball sidecar or mount its token
  - expression: >-
      variables.isNew || variables.isFenced || oldObject.metadata.?labels[?'flyball.dev/inject'].orValue('') in ['disabled', 'false']
    message: this namespace is fenced, so a running pod may not opt out. Set the label flyball.dev/inject in its template, and replace the pod.
  # Otherwise another image would take over the token.
  - expression: >-
      variables.isNew || variables.tokens.size() == 0 || variables.sidecars.size() > 0 ||
      variables.inits.map(c, c.image) == oldObject.spec.?initContainers.orValue([]).map(c, c.image)
    message: this namespace is fenced, so the image of a Flyball sidecar may be replaced only with another version of it
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $.Release.Name }}-fence
  labels: {{- include "flyball.labels" $ | nindent 4 }}
spec:
  policyName: {{ $.Release.Name }}-fence
  validationActions: [Deny]
{{- end }}
