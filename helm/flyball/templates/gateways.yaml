{{- /* The operator and the kubectl plugin rely on the names in this file. */}}
{{- $selector := include "flyball.gatewaySelector" . }}
{{- range $namespace, $gateway := include "flyball.gateways" . | fromYaml }}
{{- $metadata := include "flyball.gatewayMetadata" (dict "root" $ "namespace" $namespace) }}
{{- $annotations := dict "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "flyball-state" }}
{{- $pod := include "flyball.podMetadata" (dict "root" $ "component" "gateway" "labels" .labels "annotations" $annotations) }}
{{- $scheme := .plainHttp | ternary "http" "https" }}
---
# This account has no permissions. Its token identifies the replicas to the control plane.
apiVersion: v1
kind: ServiceAccount
metadata: {{- $metadata | nindent 2 }}
{{- with .userKeys }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "flyball.gatewayMetadata" (dict "root" $ "namespace" $namespace "suffix" "-users") | nindent 2 }}
data: {keys: {{ toJson . }}}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- $metadata | nindent 2 }}
spec:
  {{- if not .maxReplicas }}
  replicas: {{ .replicas }}
  {{- else }}
  {{- /* Removing the field would scale to one pod, and a fixed number would undo the autoscaler's work. */}}
  {{- with lookup "apps/v1" "Deployment" $namespace "flyball-gateway" }}
  replicas: {{ max .spec.replicas $gateway.replicas }}
  {{- end }}
  {{- end }}
  strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector: {matchLabels: {{ $selector }}}
  template:
    metadata: {{- $pod | nindent 6 }}
    spec:
      {{- include "flyball.podSpec" (dict "root" $ "component" "gateway") | nindent 6 }}
      serviceAccountName: flyball-gateway
      automountServiceAccountToken: {{ .serviceAccountTokens }}
      # Also covers the preStop hook, and the last usage report.
      terminationGracePeriodSeconds: {{ add .graceSeconds 30 }}
      containers:
      - name: flyball
        image: {{ include "flyball.ownImage" $ }}
        imagePullPolicy: {{ $.Values.image.pullPolicy }}
        args: [serve]
        env:
        - {name: FLYBALL_CONTROL, value: {{ include "flyball.control" $ | quote }}}
        - {name: FLYBALL_CONTROL_CA, value: /var/run/flyball/ca/ca.crt}
        - {name: FLYBALL_CONTROL_TOKEN, value: /var/run/flyball/token/token}
        - {name: FLYBALL_POD_STATE, value: /var/run/flyball-state}
        - {name: FLYBALL_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: FLYBALL_NAMESPACE, value: {{ quote $namespace }}}
        - {name: FLYBALL_LABELS, value: {{ include "flyball.pairs" (fromYaml $pod).labels }}}
        - {name: FLYBALL_HEALTH_HOST, value: '*'}
        - {name: FLYBALL_GRACE, value: {{ .graceSeconds }}s}
        - {name: FLYBALL_GATEWAY_LISTEN, value: '*:15443'}
        - {name: FLYBALL_GATEWAY_PEER_LISTEN, value: '*:15444'}
        - {name: FLYBALL_GATEWAY_PEER_GROUP, value: flyball-gateway}
        - {name: FLYBALL_GATEWAY_TOKEN_KEYS, value: /var/run/flyball-tokens/keys.pem}
        {{- if .userKeys }}
        - {name: FLYBALL_USER_KEYS, value: /var/run/flyball-users/keys}
        {{- end }}
        {{- if .serviceAccountTokens }}
        - {name: FLYBALL_GATEWAY_SERVICE_ACCOUNTS, value: /var/run/secrets/kubernetes.io/serviceaccount}
        {{- end }}
        {{- if .plainHttp }}
        - {name: FLYBALL_GATEWAY_PLAIN_HTTP, value: 'true'}
        {{- else }}
        - {name: FLYBALL_GATEWAY_TLS_CERT, value: /var/run/flyball-tls/tls.crt}
        - {name: FLYBALL_GATEWAY_TLS_KEY, value: /var/run/flyball-tls/tls.key}
        {{- end }}
        {{- with .providerKeys }}
        {{- $files := dict }}
        {{- range $provider, $entry := . }}{{ $_ := set $files $provider (print "/var/run/flyball-keys/" $entry) }}{{ end }}
        - {name: FLYBALL_PROVIDER_KEYS, value: {{ include "flyball.pairs" $files }}}
        {{- end }}
        {{- with .upstreams }}
        - {name: FLYBALL_UPSTREAMS, value: {{ include "flyball.pairs" . }}}
        {{- end }}
        {{- if .upstreamCa }}
        - {name: FLYBALL_POD_CAS, value: /var/run/flyball-cas}
        {{- end }}
        {{- with ($.Values.otlp).endpoint }}
        - {name: FLYBALL_OTLP_ENDPOINT, value: {{ quote . }}}
        - {name: FLYBALL_OTLP_SIGNALS, value: {{ $.Values.otlp.signals | default "all" }}}
        - {name: FLYBALL_TRACE_RATIO, value: {{ quote $.Values.otlp.traceRatio | default "'1'" }}}
        {{- end }}
        {{- with .extraEnv }}{{ toYaml . | nindent 8 }}{{ end }}
        ports:
        - {name: calls, containerPort: 15443}
        - {name: peers, containerPort: 15444}
        # The PodMonitor of the sidecars scrapes every port with this name.
        - {name: flyball-metrics, containerPort: 15582}
        readinessProbe: {httpGet: {path: /readyz, port: 15582}, periodSeconds: 2, timeoutSeconds: 5}
        livenessProbe: {httpGet: {path: /healthz, port: 15582}, initialDelaySeconds: 30, timeoutSeconds: 10, failureThreshold: 6}
        # Nodes and load balancers keep sending new connections until they learn that the replica is terminating.
        lifecycle: {preStop: {sleep: {seconds: 5}}}
        resources: {{- toYaml .resources | nindent 10 }}
        securityContext: {{- include "flyball.restricted" $ | nindent 10 }}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - {name: flyball-identity, mountPath: /var/run/flyball, readOnly: true}
        - {name: flyball-state, mountPath: /var/run/flyball-state}
        - {name: flyball-tokens, mountPath: /var/run/flyball-tokens, readOnly: true}
        {{- if .userKeys }}
        - {name: flyball-users, mountPath: /var/run/flyball-users, readOnly: true}
        {{- end }}
        {{- if .tlsSecret }}
        - {name: flyball-tls, mountPath: /var/run/flyball-tls, readOnly: true}
        {{- end }}
        {{- if .providerKeys }}
        - {name: flyball-keys, mountPath: /var/run/flyball-keys, readOnly: true}
        {{- end }}
        {{- if .upstreamCa }}
        - {name: flyball-cas, mountPath: /var/run/flyball-cas, readOnly: true}
        {{- end }}
      volumes:
      # The operator creates and renews the ConfigMap.
      - name: flyball-identity
        projected:
          sources:
          - configMap: {name: flyball-ca, items: [{key: ca.crt, path: ca/ca.crt}]}
          - serviceAccountToken: {audience: flyball.dev/control-plane, expirationSeconds: 3600, path: token/token}
      - {name: flyball-state, emptyDir: {sizeLimit: 64Mi}}
      # `kubectl flyball token` creates this Secret. Its signing key is not mounted.
      - name: flyball-tokens
        secret:
          secretName: flyball-gateway-tokens
          optional: true
          items: [{key: keys.pem, path: keys.pem}]
      {{- if .userKeys }}
      - {name: flyball-users, configMap: {name: flyball-gateway-users}}
      {{- end }}
      {{- with .tlsSecret }}
      - {name: flyball-tls, secret: {secretName: {{ quote . }}}}
      {{- end }}
      {{- with .providerKeys }}
      - name: flyball-keys
        projected:
          sources:
          {{- range values . | uniq | sortAlpha }}
          - secret: {name: {{ dir . | quote }}, items: [{key: {{ base . | quote }}, path: {{ quote . }}}]}
          {{- end }}
      {{- end }}
      {{- with .upstreamCa }}
      - {name: flyball-cas, configMap: {name: {{ quote . }}}}
      {{- end }}
---
apiVersion: v1
kind: Service
metadata: {{- $metadata | nindent 2 }}
  {{- with .serviceAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .serviceType }}
  ipFamilyPolicy: PreferDualStack
  selector: {{ $selector }}
  ports: [{name: {{ $scheme }}, port: {{ .plainHttp | ternary 80 443 }}, targetPort: calls, appProtocol: {{ .appProtocol | default $scheme | quote }}}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- $metadata | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {matchLabels: {{ $selector }}}
{{- if .maxReplicas }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {{- $metadata | nindent 2 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: flyball-gateway}
  minReplicas: {{ .replicas }}
  maxReplicas: {{ .maxReplicas }}
  # A replica serves its calls on one core, whatever it requests.
  metrics: [{type: Resource, resource: {name: cpu, target: {type: AverageValue, averageValue: 500m}}}]
{{- end }}
{{- end }}
