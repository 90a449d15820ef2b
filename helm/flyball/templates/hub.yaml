{{- /* With hub.clusters the release is a hub: `flyball control` and etcd, with no webhooks, CRDs or cluster-wide permissions. */}}
{{- if (.Values.hub).clusters }}
{{- if .Values.hub.url }}{{ fail "hub.clusters cannot be combined with hub.url: install the hub as a separate release" }}{{ end }}
{{- if not .Values.hub.tlsSecret }}{{ fail "hub.clusters requires hub.tlsSecret: see docs/guides/teams-and-clusters.md#create-the-certificates" }}{{ end }}
{{- if not .Values.hub.policies }}{{ fail "hub.clusters requires hub.policies: add --set-file hub.policies=FILE" }}{{ end }}
{{- if not (or .Values.etcd.endpoints .Values.etcd.persistence.enabled) }}{{ fail "hub.clusters requires etcd.persistence.enabled: the hub's etcd stores the spending of all clusters" }}{{ end }}
{{- $running := lookup "apps/v1" "Deployment" .Release.Namespace .Release.Name | default dict }}
{{- if eq (dig "metadata" "labels" "app.kubernetes.io/component" "" $running) "operator" }}
{{- fail "hub.clusters would replace this cluster's control plane: install the hub as a separate release in another namespace" }}
{{- end }}
{{- $account := include "flyball.account" . }}
{{- $ownEtcd := not .Values.etcd.endpoints }}
{{- $etcdSecret := and (not $ownEtcd) .Values.etcd.tlsSecret }}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "flyball.metadata" (dict "root" . "component" "hub" "name" .Release.Name) | nindent 2 }}
spec:
  # A second replica would need a separate address in every cluster. During a restart, clusters spend the chunks that
  # they have already leased.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- include "flyball.selector" . | nindent 6 }}
      app.kubernetes.io/component: hub
  template:
    metadata: {{- include "flyball.podMetadata" (dict "root" . "component" "hub") | nindent 6 }}
    spec:
      {{- include "flyball.podSpec" (dict "root" . "component" "hub") | nindent 6 }}
      serviceAccountName: {{ $account }}
      automountServiceAccountToken: {{ $ownEtcd }}
      containers:
      - name: hub
        image: {{ include "flyball.ownImage" . }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        args:
        - control
        - {{ printf "--clusters=%s" (join "," .Values.hub.clusters) | replace "$" "$$" | quote }}
        - --policies=/etc/policies/policies.yaml
        # All hub pods use the same replica name, so a new pod waits for the old one and never redirects clusters to it.
        - --name={{ .Release.Name }}
        - --actor=helm
        - --listen=*:15590
        - --health=*:15592
        - --page-port=off
        # No agent runs in this pod, and kubectl exec has its own authorization.
        - --confirmation=none
        - --tls-cert=/etc/hub/tls.crt
        - --tls-key=/etc/hub/tls.key
        - --tls-ca=/etc/hub/ca.crt
        env:
        - {name: FLYBALL_NAMESPACE, value: {{ .Release.Namespace | quote }}}
        {{- include "flyball.etcdEnv" . | nindent 8 }}
        {{- if $ownEtcd }}
        - {name: FLYBALL_OWN_ETCD, value: {{ .Release.Name }}-etcd}
        {{- end }}
        {{- with .Values.extraEnv }}{{ toYaml . | nindent 8 }}{{ end }}
        ports: [{name: control, containerPort: 15590}, {name: health, containerPort: 15592}]
        startupProbe: {httpGet: {path: /healthz, port: health}, periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 120}
        readinessProbe: {httpGet: {path: /readyz, port: health}, periodSeconds: 2, timeoutSeconds: 5}
        livenessProbe: {httpGet: {path: /healthz, port: health}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6}
        resources: {{- toYaml .Values.resources | nindent 10 }}
        securityContext: {{- include "flyball.restricted" . | nindent 10 }}
        volumeMounts:
        - {name: hub, mountPath: /etc/hub, readOnly: true}
        - {name: policies, mountPath: /etc/policies, readOnly: true}
        {{- if $etcdSecret }}
        - {name: etcd, mountPath: /etc/etcd, readOnly: true}
        {{- end }}
      volumes:
      - {name: hub, secret: {secretName: {{ .Values.hub.tlsSecret | quote }}}}
      - {name: policies, configMap: {name: {{ .Release.Name }}-policies}}
      {{- with $etcdSecret }}
      - {name: etcd, secret: {secretName: {{ quote . }}}}
      {{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "flyball.metadata" (dict "root" . "component" "hub" "name" (printf "%s-policies" .Release.Name)) | nindent 2 }}
data:
  policies.yaml: {{ .Values.hub.policies | toJson }}
---
apiVersion: v1
kind: Service
metadata: {{- include "flyball.metadata" (dict "root" . "component" "hub" "name" .Release.Name) | nindent 2 }}
  {{- with .Values.hub.serviceAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.hub.serviceType }}
  ipFamilyPolicy: PreferDualStack
  selector: {{- include "flyball.selector" . | nindent 4 }}
    app.kubernetes.io/component: hub
  ports: [{name: control, port: 15590, targetPort: control}]
{{- if .Values.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "flyball.metadata" (dict "root" . "component" "hub" "name" $account) | nindent 2 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- if $ownEtcd }}
---
# The hub creates and renews the certificates of its etcd. RBAC cannot restrict `create` by name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "flyball.metadata" (dict "root" . "component" "hub" "name" .Release.Name) | nindent 2 }}
rules:
- {apiGroups: [''], resources: [secrets], verbs: [create]}
- {apiGroups: [''], resources: [secrets], resourceNames: [{{ .Release.Name }}-etcd], verbs: [get, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "flyball.metadata" (dict "root" . "component" "hub" "name" .Release.Name) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}}
subjects:
- {kind: ServiceAccount, name: {{ $account }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
{{- end }}
