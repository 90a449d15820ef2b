{{- if not (.Values.hub).clusters }}
# Namespaces with the label flyball.dev/enforce=true reject pods without a valid sidecar. The API server enforces this
# itself, even when no replica is running.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .Release.Name }}-enforce
  labels: {{- include "flyball.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels: {flyball.dev/enforce: 'true'}
      matchExpressions:
      - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, {{ .Release.Namespace }}]}
    resourceRules:
    - {apiGroups: [''], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [pods, pods/ephemeralcontainers]}
  {{- if include "flyball.gateways" . | fromYaml }}
  # gateway-enforcement.yaml validates the pods that are excluded here.
  matchConditions:
  - name: needs-sidecar
    expression: >-
      !{{ include "flyball.isGatewayPod" (dict "root" . "pod" "object") | indent 6 | trim }}
  {{- end }}
  variables:
  - name: inits
    expression: object.spec.?initContainers.orValue([])
  # The variables that operator/inject/ sets on a sidecar, except for the numbered ones.
  - name: names
    expression: >-
      '^FLYBALL_(CONTROL|CONTROL_CA|CONTROL_TOKEN|POD_STATE|POD|NAMESPACE|NAMESPACE_LABELS|HEALTH_HOST|PORT|GRPC_PORT|HEALTH_PORT|AGENT|AGENTS|' +
      'PROVIDER_KEYS|POD_CAS|DECISION_LOG|MAX_BODY|STRICT_CAPS|GRACE|(UPSTREAM|STREAM|CONNECT|REQUEST|HEADERS)_TIMEOUT|' +
      'WEBSOCKETS|LONG_DENIALS|FORWARD_PROXY|POD_CAPTURE|AWS_SIGNING|AGENT_ALIAS|GATEWAY_KEY_ROUTES|RELAY|' +
      'LABELS|UPSTREAMS|CONTAINERS|TASK_WEBHOOKS|TASK_WEBHOOK_KEYS|OTLP_ENDPOINT|OTLP_SIGNALS|TRACE_RATIO)$'
  # The script with which injection waits for a sidecar, in its startup probe or its hook.
  - name: wait
    expression: >-
      "(function wait() { net.connect(15581, '127.0.0.1', () => process.exit()).on('error', () => setTimeout(wait, 50)) })()"
  - name: labels
    expression: >-
      namespaceObject.metadata.labels.map(k, k != 'kubernetes.io/metadata.name', k + '=' + namespaceObject.metadata.labels[k])
  # Accepts a sidecar of any version, so that old and new replicas can both serve during an upgrade. Cloud providers add
  # their own variables and tokens to every container, so only changes that would make the sidecar run other code are
  # rejected.
  # Numbered variables may hold anything, and are not checked further: thousands of them would exceed the cost budget of
  # the expression.
  - name: isGoverned
    expression: >-
      variables.inits.exists(c, c.name == 'flyball' &&
      (c.image.startsWith('{{ .Values.image.repository }}:') || c.image.startsWith('{{ .Values.image.repository }}@')) &&
      !has(c.command) && c.?args.orValue([]) == ['serve'] && c.?restartPolicy.orValue('') == 'Always' &&
      c.?env.orValue([]).exists(e, e.name == 'FLYBALL_CONTROL' && e.?value.orValue('') == '{{ include "flyball.control" . }}') &&
      !has(c.envFrom) && (!has(c.lifecycle) || !has(c.lifecycle.preStop) &&
      c.lifecycle.?postStart.?exec.?command.orValue([]) ==
      ['/usr/local/bin/node', '--eval', 'setTimeout(process.exit, 180000, 1); ' + variables.wait]) &&
      !c.?livenessProbe.?exec.hasValue() && !c.?readinessProbe.?exec.hasValue() && (!c.?startupProbe.?exec.hasValue() ||
      c.startupProbe.exec.?command.orValue([]) == ['/usr/local/bin/node', '--eval', variables.wait]) &&
      !c.?env.orValue([]).exists(e, e.name.matches('^(NODE|LD|OPENSSL)_')) &&
      c.?env.orValue([]).filter(e, e.name.startsWith('FLYBALL_') && !e.name.matches('^FLYBALL_[0-9]+_'))
      .all(e, e.name.matches(variables.names) && c.env.exists_one(other, other.name == e.name)) &&
      c.?volumeMounts.orValue([]).all(m, m.mountPath.startsWith('/var/run/') && !m.mountPath.contains('..')))
  # Otherwise a pod could choose which cluster policies apply to it, until the control plane sends its sidecar the
  # labels. The inject label may be missing, because users of `flyball inject` need not state it.
  - name: hasLabels
    expression: >-
      variables.inits.exists(c, c.name == 'flyball' && c.?env.orValue([]).exists(e, e.name == 'FLYBALL_NAMESPACE_LABELS' &&
      e.?value.orValue('').split(',').all(l, l in variables.labels) &&
      variables.labels.all(l, l == 'flyball.dev/inject=enabled' || l in e.?value.orValue('').split(','))))
  # Otherwise a pod could choose which control plane it gets its policies from.
  - name: isOfHere
    expression: >-
      !object.spec.?hostAliases.orValue([]).exists(a, a.?hostnames.orValue([]).exists(h,
      h.startsWith('{{ .Release.Name }}.{{ .Release.Namespace }}.svc')))
  # The volume in which the sidecar saves its policies.
  - name: state
    expression: >-
      object.spec.?volumes.orValue([]).filter(v, variables.inits.exists(c, c.name == 'flyball' &&
      c.?volumeMounts.orValue([]).exists(m, m.name == v.name && m.mountPath.startsWith('/var/run/flyball-state'))))
  # Otherwise a pod could supply its own saved policies for the sidecar to start with.
  - name: isStateOwn
    expression: >-
      variables.inits.filter(c, c.name == 'flyball').all(c, c.?env.orValue([]).all(e, e.name != 'FLYBALL_POD_STATE' ||
      e.?value.orValue('') == '/var/run/flyball-state' &&
      c.?volumeMounts.orValue([]).exists(m, m.mountPath == '/var/run/flyball-state'))) &&
      variables.state.all(v, has(v.emptyDir)) &&
      (object.spec.containers + variables.inits.filter(c, c.name != 'flyball'))
      .all(c, c.?volumeMounts.orValue([]).all(m, !variables.state.exists(v, v.name == m.name)))
  # Updates to a running pod are accepted if its init container images are unchanged; only images are mutable.
  - name: isUnchanged
    expression: >-
      request.operation == 'UPDATE' &&
      variables.inits.map(c, c.image) == oldObject.spec.?initContainers.orValue([]).map(c, c.image)
  - name: uid
    expression: object.spec.?securityContext.?runAsUser.orValue(-1)
  # On OpenShift the sidecar's user id comes from the namespace's range.
  - name: sidecarUid
    expression: >-
      has(namespaceObject.metadata.annotations) && 'openshift.io/sa.scc.uid-range' in namespaceObject.metadata.annotations &&
      variables.inits.exists(c, c.name == 'flyball')
      ? variables.inits.filter(c, c.name == 'flyball')[0].?securityContext.?runAsUser.orValue(variables.uid)
      : {{ .Values.sidecar.uid | int }}
  validations:
  - expression: variables.isUnchanged || variables.isGoverned && (request.operation == 'UPDATE' || variables.isOfHere && variables.isStateOwn)
    message: >-
      this namespace accepts only pods with the Flyball sidecar (label flyball.dev/enforce). This pod has no sidecar,
      or a modified one. Check that the pod has the annotation flyball.dev/inject: enabled, or its namespace that label,
      and that the control plane is running.
  - expression: request.operation == 'UPDATE' || variables.hasLabels
    messageExpression: >-
      'this namespace accepts only pods with the Flyball sidecar (label flyball.dev/enforce). The sidecar of this pod ' +
      'was injected with labels that differ from those of the namespace. If they have just changed, try again. ' +
      'Otherwise inject the original manifest again with ' +
      'kubectl flyball inject, or with flyball inject --namespace-label ' + variables.labels.join(',')
  - expression: >-
      request.operation == 'UPDATE' ||
      (object.spec.containers + variables.inits.filter(c, c.name != 'flyball'))
      .all(c, c.?securityContext.?runAsUser.orValue(variables.uid) != variables.sidecarUid)
    messageExpression: >-
      'user id ' + string(variables.sidecarUid) +
      ' is reserved for the Flyball sidecar; set a different runAsUser for the other containers'
  - expression: >-
      request.operation == 'UPDATE' || !object.spec.?shareProcessNamespace.orValue(false) && !object.spec.?hostPID.orValue(false)
    message: >-
      shareProcessNamespace and hostPID may not be enabled, because other containers could read the token of the Flyball sidecar and stop it
  - expression: >-
      request.subResource != 'ephemeralcontainers' || object.spec.?ephemeralContainers.orValue([]).all(c,
      c.?securityContext.?runAsUser.orValue(variables.uid) != variables.sidecarUid &&
      c.?targetContainerName.orValue('') != 'flyball' &&
      c.?volumeMounts.orValue([]).all(m, !m.name.matches('^flyball-(keys|identity)') && !variables.state.exists(v, v.name == m.name)))
    message: a debug container may not use the user id of Flyball's sidecar, target it, or mount its volumes
  # A pod in a warm pool takes its agent name from its own metadata when it is claimed.
  - expression: >-
      request.operation != 'UPDATE' || !('agents.x-k8s.io/warm-pool-sandbox' in oldObject.metadata.?labels.orValue({})) ||
      request.userInfo.username != 'system:serviceaccount:' + request.namespace + ':' + object.spec.serviceAccountName
    message: a pod in a warm pool may not be updated by its own service account, because it could choose its agent name
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .Release.Name }}-enforce
  labels: {{- include "flyball.labels" . | nindent 4 }}
spec:
  policyName: {{ .Release.Name }}-enforce
  validationActions: [Deny]
{{- end }}
