{{- if not (.Values.hub).clusters }}
{{- $account := include "flyball.account" . }}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
---
{{- end }}
# The control plane's permissions. operator/kube/rights.ts has the same list, and a test compares them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
rules:
- apiGroups: [flyball.dev]
  resources: [ratelimitpolicies, clusterratelimitpolicies]
  verbs: [get, list, watch]
- apiGroups: [flyball.dev]
  resources: [ratelimitpolicies/status, clusterratelimitpolicies/status]
  verbs: [patch]
- apiGroups: ['']
  resources: [pods, namespaces]
  verbs: [get, list, watch]
# Needed to keep a sidecar's CPU and memory within the constraints of its namespace.
- apiGroups: ['']
  resources: [limitranges, resourcequotas]
  verbs: [list, watch]
# A force-deleted pod may keep running while its node is not Ready.
- apiGroups: ['']
  resources: [nodes]
  verbs: [get]
# Needed to report in a pod event why its sidecar cannot reach the control plane.
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [list]
# The CA bundle with which sidecars verify the control plane. RBAC cannot restrict `create` by name.
- apiGroups: ['']
  resources: [configmaps]
  verbs: [create]
- apiGroups: ['']
  resources: [configmaps]
  resourceNames: [flyball-ca]
  verbs: [patch, delete]
- apiGroups: ['']
  resources: [events]
  verbs: [create]
- apiGroups: [authentication.k8s.io]
  resources: [tokenreviews]
  verbs: [create]
# Needed to check which namespaces a user may view in the web UI.
- apiGroups: [authorization.k8s.io]
  resources: [subjectaccessreviews]
  verbs: [create]
# Needed to handle commands from users who are not allowed to port-forward.
- apiGroups: [flyball.dev]
  resources: [adminrequests]
  verbs: [get, list, delete]
- apiGroups: [flyball.dev]
  resources: [adminrequests/status]
  verbs: [update]
- apiGroups: [admissionregistration.k8s.io]
  resources: [validatingwebhookconfigurations]
  resourceNames: [{{ .Release.Name }}]
  verbs: [get, patch]
- apiGroups: [admissionregistration.k8s.io]
  resources: [mutatingwebhookconfigurations]
  resourceNames: [{{ .Release.Name }}]
  verbs: [get, patch]
# This role owns the objects that the control plane creates, so they are deleted with it.
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterroles]
  resourceNames: [{{ .Release.Name }}]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ .Release.Name }}}
subjects:
- {kind: ServiceAccount, name: {{ $account }}, namespace: {{ .Release.Namespace }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
rules:
- apiGroups: ['']
  resources: [secrets]
  verbs: [create]
- apiGroups: ['']
  resources: [secrets]
  resourceNames: [flyball-authority{{ if not .Values.etcd.endpoints }}, {{ .Release.Name }}-etcd{{ end }}]
  verbs: [get, update, patch, delete]
# Needed to verify that Helm is really uninstalling the release.
- apiGroups: ['']
  resources: [configmaps]
  resourceNames: [{{ .Release.Name }}-uninstall]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}}
subjects:
- {kind: ServiceAccount, name: {{ $account }}, namespace: {{ .Release.Namespace }}}
---
# Users who may view or edit a namespace can read its policies, and view it in the web UI.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Name }}-view
  labels: {{- include "flyball.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: 'true'
    rbac.authorization.k8s.io/aggregate-to-edit: 'true'
    rbac.authorization.k8s.io/aggregate-to-admin: 'true'
rules:
- apiGroups: [flyball.dev]
  resources: [ratelimitpolicies, clusterratelimitpolicies]
  verbs: [get, list, watch]
---
# Only administrators may set limits, not everyone who deploys an agent. They can also perform actions in the web UI.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Name }}-edit
  labels: {{- include "flyball.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-admin: 'true'
rules:
- apiGroups: [flyball.dev]
  resources: [ratelimitpolicies, clusterratelimitpolicies]
  verbs: [get, list, watch, create, update, patch, delete, deletecollection]
---
# Lets users send a command and read its reply. It authorizes no action by itself: the operator checks the user's
# permissions on policies.
# Never add list or watch: a reply is protected only by its random name.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Name }}-admin-requests
  labels: {{- include "flyball.labels" . | nindent 4 }}
rules:
- apiGroups: [flyball.dev]
  resources: [adminrequests]
  verbs: [create, get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Name }}-admin-requests
  labels: {{- include "flyball.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ .Release.Name }}-admin-requests}
{{- /* The binding exists even without groups: `kubectl apply` would leave the subjects of an omitted binding in place. */}}
{{- $groups := (.Values.adminRequests).groups | default list }}
{{- if .Capabilities.APIVersions.Has "networking.gke.io/v1" }}
{{- $groups = without $groups "system:authenticated" }}
{{- end }}
{{- with $groups }}
subjects:
{{- range . }}
- {apiGroup: rbac.authorization.k8s.io, kind: Group, name: {{ quote . }}}
{{- end }}
{{- end }}
{{- end }}
