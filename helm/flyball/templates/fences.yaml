{{- /* The operator and the sidecars rely on the names in this file: see lib/agent-env/fence.ts. */}}
{{- $selector := include "flyball.relaySelector" . }}
{{- range $namespace, $fence := include "flyball.fences" . | fromYaml }}
{{- $metadata := include "flyball.fenceMetadata" (dict "root" $ "namespace" $namespace) }}
{{- if and $.Values.hostNetwork (not (contains "15590" (toJson .egress))) }}
{{- fail (print "fences." $namespace ".egress: with hostNetwork, no pod selector matches the operators: add a rule for port 15590 of your nodes' network") }}
{{- end }}
---
# The fence. It selects every pod that has not opted out, so that a pod without a sidecar has no way out either.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "flyball.fenceMetadata" (dict "root" $ "namespace" $namespace "name" "flyball-fence") | nindent 2 }}
spec:
  podSelector: {matchExpressions: [{key: flyball.dev/inject, operator: NotIn, values: [disabled, 'false']}]}
  policyTypes: [Egress]
  egress: {{ include "flyball.fenceEgress" (dict "root" $ "fence" $fence) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- $metadata | nindent 2 }}
spec:
  podSelector: {matchLabels: {{ $selector }}}
  policyTypes: [Ingress, Egress]
  ingress:
  - from: [{podSelector: {}}]
    ports: [{port: tunnels}]
  # Prometheus needs this port. Sidecars test their fence with it, so only the fence may block it.
  - from: [{namespaceSelector: {}}]
    ports: [{port: flyball-metrics}]
  # A NetworkPolicy cannot name hosts, so the relay checks each destination itself.
  egress: [{}]
---
# This account has no permissions. The relay uses its token to read the cluster's public keys.
apiVersion: v1
kind: ServiceAccount
metadata: {{- $metadata | nindent 2 }}
---
# The operator writes and renews the relay's certificate.
apiVersion: v1
kind: Secret
metadata: {{- $metadata | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- $metadata | nindent 2 }}
rules:
- {apiGroups: [''], resources: [secrets], resourceNames: [flyball-relay], verbs: [get, update]}
# Needed to report a policy that widens the fence.
- {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: flyball-relay}
subjects:
- {kind: ServiceAccount, name: {{ include "flyball.account" $ }}, namespace: {{ $.Release.Namespace }}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- $metadata | nindent 2 }}
spec:
  replicas: {{ .replicas }}
  strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector: {matchLabels: {{ $selector }}}
  template:
    metadata: {{- include "flyball.podMetadata" (dict "root" $ "component" "relay") | nindent 6 }}
    spec:
      {{- include "flyball.podSpec" (dict "root" $ "component" "relay") | nindent 6 }}
      serviceAccountName: flyball-relay
      # Also covers the preStop hook.
      terminationGracePeriodSeconds: {{ add .graceSeconds 10 }}
      containers:
      - name: flyball
        image: {{ include "flyball.ownImage" $ }}
        imagePullPolicy: {{ $.Values.image.pullPolicy }}
        args: [relay]
        env:
        - {name: FLYBALL_NAMESPACE, value: {{ quote $namespace }}}
        - {name: FLYBALL_GRACE, value: {{ .graceSeconds }}s}
        {{- with .hosts }}
        - {name: FLYBALL_RELAY_HOSTS, value: {{ join "," . | quote }}}
        {{- end }}
        {{- with .extraEnv }}{{ toYaml . | nindent 8 }}{{ end }}
        ports:
        - {name: tunnels, containerPort: 15586}
        # The PodMonitor of the sidecars scrapes every port with this name.
        - {name: flyball-metrics, containerPort: 15582}
        readinessProbe: {httpGet: {path: /readyz, port: 15582}, periodSeconds: 2, timeoutSeconds: 5}
        livenessProbe: {httpGet: {path: /healthz, port: 15582}, initialDelaySeconds: 30, timeoutSeconds: 10, failureThreshold: 6}
        # Nodes keep sending new connections until they learn that the replica is terminating.
        lifecycle: {preStop: {sleep: {seconds: 5}}}
        resources: {{- toYaml .resources | nindent 10 }}
        securityContext: {{- include "flyball.restricted" $ | nindent 10 }}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - {name: flyball-tls, mountPath: /var/run/flyball-tls, readOnly: true}
      volumes:
      # Naming the entries makes the pod wait until the operator has written them.
      - name: flyball-tls
        secret:
          secretName: flyball-relay
          items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
---
apiVersion: v1
kind: Service
metadata: {{- $metadata | nindent 2 }}
spec:
  ipFamilyPolicy: PreferDualStack
  selector: {{ $selector }}
  ports:
  - {name: tunnels, port: 15586, targetPort: tunnels, appProtocol: tcp}
  - {name: canary, port: 15582, targetPort: flyball-metrics, appProtocol: tcp}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- $metadata | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {matchLabels: {{ $selector }}}
{{- end }}
