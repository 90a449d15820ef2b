{{- if not (.Values.hub).clusters }}
# Warns when a workload is applied with one of Flyball's labels or annotations outside its pod template. Its pods do not
# inherit them, so the webhooks would never see the mistake. Nothing is rejected.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .Release.Name }}-pod-template
  labels: {{- include "flyball.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
    - {apiGroups: [apps], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [deployments, statefulsets, daemonsets]}
    - {apiGroups: [batch], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [jobs, cronjobs]}
  matchConditions:
  - name: has-no-controller
    expression: '!object.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false))'
  variables:
  # The object that has the pod template: the workload itself, or the job template of a CronJob.
  - name: parent
    expression: "request.kind.kind == 'CronJob' ? dyn(object).spec.jobTemplate : dyn(object)"
  - name: pod
    expression: variables.parent.spec.template
  - name: choices
    expression: >-
      [variables.pod.?metadata.?labels[?'flyball.dev/inject'].orValue(''),
      variables.pod.?metadata.?annotations[?'flyball.dev/inject'].orValue('')].filter(v, v != '')
  - name: optIns
    expression: "['enabled', 'true']"
  - name: isInjected
    expression: >-
      variables.choices.size() > 0 ? variables.choices.all(v, v in variables.optIns)
      : dyn(namespaceObject).metadata.?labels[?'flyball.dev/inject'].orValue('') in variables.optIns
  # The keys that would change the pods, in one list for each place that has any.
  - name: misplaced
    expression: >-
      ([dyn(object), variables.parent].map(o, o.?metadata.?annotations.orValue({})).map(m, m.filter(k,
      k == 'flyball.dev/inject' ? (m[k] in variables.optIns) != variables.isInjected
      : k.startsWith('flyball.dev/') && m[k] != variables.pod.?metadata.?annotations[?k].orValue(''))) +
      [dyn(object), variables.parent].map(o, o.?metadata.?labels.orValue({})).map(m, m.filter(k,
      k == 'flyball.dev/inject' && (m[k] in variables.optIns) != variables.isInjected)))
      .filter(keys, keys.size() > 0)
  validations:
  - expression: variables.misplaced.size() == 0
    messageExpression: >-
      string(variables.misplaced[0][0]) + ' has no effect outside the pod template of a ' + request.kind.kind +
      ': move it to ' + (request.kind.kind == 'CronJob' ? 'spec.jobTemplate.' : '') + 'spec.template.metadata'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .Release.Name }}-pod-template
  labels: {{- include "flyball.labels" . | nindent 4 }}
spec:
  policyName: {{ .Release.Name }}-pod-template
  validationActions: [Warn]
{{- end }}
