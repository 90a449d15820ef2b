{{- if not (.Values.hub).clusters }}
{{- /* Without this check, Helm would leave the hub's Service without endpoints and then fail on the Deployment's immutable selector. */}}
{{- $running := lookup "apps/v1" "Deployment" .Release.Namespace .Release.Name | default dict }}
{{- if eq (dig "metadata" "labels" "app.kubernetes.io/component" "" $running) "hub" }}
{{- fail "this release is a hub, but hub.clusters is not set: pass its values again, or add --reset-then-reuse-values" }}
{{- end }}
{{- $webhookPort := (.Values.webhook).port | default 15594 | int }}
{{- if has $webhookPort (list 15590 15592 15596 15598) }}
{{- fail (printf "webhook.port: %d is already used by the control plane: choose another port, such as 10250" $webhookPort) }}
{{- end }}
{{- if and .Values.hostNetwork (or (lt $webhookPort 1024) (eq $webhookPort 10250)) }}
{{- fail (printf "webhook.port: %d cannot be used with hostNetwork, because the kubelet uses 10250 and ports below 1024 require root: use the default, 15594" $webhookPort) }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
    app.kubernetes.io/component: operator
spec:
  replicas: {{ .Values.replicas }}
  # Replace one replica at a time, so that each can hand over its shards.
  {{- if and .Values.hostNetwork (gt (int .Values.replicas) 1) }}
  # Host ports allow only one replica per node, and there may be no spare node.
  strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
  {{- else }}
  strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  {{- end }}
  selector:
    matchLabels: {{- include "flyball.selector" . | nindent 6 }}
      app.kubernetes.io/component: operator
  template:
    metadata: {{- include "flyball.podMetadata" (dict "root" . "component" "operator") | nindent 6 }}
    spec:
      {{- include "flyball.podSpec" (dict "root" . "component" "operator") | nindent 6 }}
      serviceAccountName: {{ include "flyball.account" . }}
      {{- if .Values.hostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      # Covers the 5 s of preStop, 15 s to drain the webhook's connections, and 35 s to hand over shards and shut down.
      terminationGracePeriodSeconds: 60
      {{- if lt $webhookPort 1024 }}
      # Lets the operator bind a low port without root or capabilities.
      securityContext: {sysctls: [{name: net.ipv4.ip_unprivileged_port_start, value: '{{ $webhookPort }}'}]}
      {{- end }}
      containers:
      - name: operator
        image: {{ include "flyball.ownImage" . }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        args: [operator]
        env:
        # Returns large buffers to the system, such as those for sending policies to thousands of sidecars.
        - {name: MALLOC_MMAP_THRESHOLD_, value: '65536'}
        - {name: MALLOC_TRIM_THRESHOLD_, value: '1048576'}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: FLYBALL_REPLICA, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: FLYBALL_NAMESPACE, value: {{ .Release.Namespace }}}
        - {name: FLYBALL_SERVICE, value: {{ .Release.Name }}}
        - {name: FLYBALL_ADVERTISE, value: '$(POD_IP):15590'}
        {{- if ne $webhookPort 15594 }}
        - {name: FLYBALL_WEBHOOK, value: '*:{{ $webhookPort }}'}
        {{- end }}
        {{- with (.Values.webhook).clientCa }}
        - {name: FLYBALL_WEBHOOK_CLIENT_CA, value: {{ quote . }}}
        {{- end }}
        {{- if eq (toString (.Values.webhook).injectWithoutEtcd) "false" }}
        - {name: FLYBALL_INJECT_WITHOUT_ETCD, value: 'false'}
        {{- end }}
        {{- include "flyball.etcdEnv" . | nindent 8 }}
        {{- if not .Values.etcd.endpoints }}
        - {name: FLYBALL_OWN_ETCD, value: {{ .Release.Name }}-etcd}
        {{- end }}
        - {name: FLYBALL_SIDECAR_IMAGE, value: {{ include "flyball.ownImage" . }}}
        - {name: FLYBALL_SIDECAR_PULL_POLICY, value: {{ .Values.image.pullPolicy }}}
        - {name: FLYBALL_SIDECAR_CONTROL, value: {{ include "flyball.control" . | quote }}}
        - {name: FLYBALL_SIDECAR_UID, value: {{ .Values.sidecar.uid | int | quote }}}
        - {name: FLYBALL_SIDECAR_CPU, value: {{ .Values.sidecar.cpu | quote }}}
        - {name: FLYBALL_SIDECAR_CPU_LIMIT, value: {{ .Values.sidecar.cpuLimit | quote }}}
        - {name: FLYBALL_SIDECAR_MEMORY, value: {{ .Values.sidecar.memory | quote }}}
        - {name: FLYBALL_SIDECAR_MEMORY_LIMIT, value: {{ .Values.sidecar.memoryLimit | quote }}}
        - {name: FLYBALL_SIDECAR_CAPTURE, value: {{ .Values.sidecar.capture | default "off" | quote }}}
        {{- with .Values.sidecar.agentNames }}
        - {name: FLYBALL_SIDECAR_AGENT_NAMES, value: {{ . }}}
        {{- end }}
        {{- $fences := dict }}
        {{- range $namespace, $fence := include "flyball.fences" . | fromYaml }}
        {{- $_ := set $fences $namespace (include "flyball.fenceEgress" (dict "root" $ "fence" $fence) | fromJsonArray) }}
        {{- end }}
        {{- with $fences }}
        - {name: FLYBALL_FENCES, value: {{ toJson . | quote }}}
        {{- end }}
        {{- $wait := .Values.sidecar.startupWait | default "auto" }}
        - {name: FLYBALL_SIDECAR_STARTUP_WAIT, value: {{ eq $wait "auto" | ternary (or .Values.networkPolicy.enabled (gt (len $fences) 0) | ternary "probe" "hook") $wait }}}
        {{- with .Values.sidecar.lateContainers }}
        - {name: FLYBALL_SIDECAR_LATE_CONTAINERS, value: {{ . }}}
        {{- end }}
        {{- $sent := pick .Values.sidecar "prices" "unpricedModels" "userKeys" "userKeysUrl" "userIssuer" "userAudience" "userRequiredClaims" "userClaim" "userTokenHeader" }}
        {{- if eq (toString .Values.sidecar.withoutPolicy) "deny" }}{{ $_ := set $sent "withoutPolicy" "deny" }}{{ end }}
        {{- if eq (toString .Values.sidecar.withoutToken) "deny" }}{{ $_ := set $sent "withoutToken" "deny" }}{{ end }}
        {{- $sent = toJson $sent }}
        {{- if gt (len $sent) 130000 }}{{ fail "sidecar.prices and sidecar.userKeys exceed 127 KiB: list only your own prices, with \"extends\": \"built-in\"" }}{{ end }}
        - {name: FLYBALL_SIDECAR_SETTINGS, value: {{ $sent | replace "$" "$$" | quote }}}
        {{- with .Values.sidecar.pricesUrl }}
        - {name: FLYBALL_PRICES_URL, value: {{ replace "$" "$$" . | quote }}}
        {{- end }}
        {{- with (.Values.otlp).endpoint }}
        - {name: FLYBALL_SIDECAR_OTLP_ENDPOINT, value: {{ quote . }}}
        - {name: FLYBALL_SIDECAR_OTLP_SIGNALS, value: {{ $.Values.otlp.signals | default "all" }}}
        - {name: FLYBALL_SIDECAR_TRACE_RATIO, value: {{ quote $.Values.otlp.traceRatio | default "''" }}}
        {{- end }}
        {{- if (.Values.approvals).keySecret }}
        - {name: FLYBALL_APPROVAL_KEY_FILE, value: /etc/approvals/keys}
        - {name: FLYBALL_APPROVAL_LISTEN, value: '*:15596'}
        {{- end }}
        {{- with (.Values.approvals).url }}
        {{- if not ($.Values.approvals).keySecret }}{{ fail "approvals.url requires approvals.keySecret" }}{{ end }}
        - {name: FLYBALL_APPROVAL_URL, value: {{ quote . }}}
        {{- end }}
        {{- with $secret := (.Values.notices).secret }}
        {{- range list "slack" "alertmanager" "keys" }}
        - {name: FLYBALL_NOTICE_{{ upper . }}, valueFrom: {secretKeyRef: {name: {{ $secret }}, key: {{ . }}, optional: true}}}
        {{- end }}
        {{- end }}
        {{- with (.Values.notices).source }}
        - {name: FLYBALL_NOTICE_SOURCE, value: {{ quote . }}}
        {{- end }}
        {{- with (.Values.notices).runbookUrl }}
        - {name: FLYBALL_NOTICE_RUNBOOK, value: {{ quote . }}}
        {{- end }}
        {{- with .Values.budgetShares }}
        - {name: FLYBALL_BUDGET_SHARES, value: {{ . }}}
        {{- end }}
        {{- with (.Values.hub).url }}
        {{- if not (and $.Values.hub.tlsSecret (hasPrefix "https:" .)) }}{{ fail "hub.url must start with https:// and requires hub.tlsSecret" }}{{ end }}
        - {name: FLYBALL_HUB, value: {{ quote . }}}
        - {name: FLYBALL_HUB_TLS, value: /etc/hub}
        {{- end }}
        {{- with (.Values.page).url }}
        - {name: FLYBALL_PAGE_URL, value: {{ quote . }}}
        {{- end }}
        {{- with .Values.extraEnv }}{{ toYaml . | nindent 8 }}{{ end }}
        ports:
        - {name: control, containerPort: 15590}
        - {name: health, containerPort: 15592}
        - {name: webhook, containerPort: {{ $webhookPort }}}
        - {name: page, containerPort: 15598}
        {{- if (.Values.approvals).keySecret }}
        - {name: approvals, containerPort: 15596}
        {{- end }}
        # Each failed probe causes a Warning event. This probe delays the two below until the replica is ready, or for
        # 80 s, in which a fleet of 15,000 sidecars connects to it.
        startupProbe:
          exec:
            command:
            - /usr/local/bin/node
            - --eval
            - |
              setTimeout(() => process.exit(), 80_000);
              const again = () => setTimeout(ask, 200);
              const ask = () => http.get('http://127.0.0.1:15592/readyz', (answer) => answer.resume().statusCode === 200 ? process.exit() : again()).on('error', again);
              ask();
          periodSeconds: 1
          timeoutSeconds: 90
        # A busy replica responds late. Restarting it would move its load to the others, and make every sidecar reconnect.
        readinessProbe: {httpGet: {path: /readyz, port: health}, periodSeconds: 2, timeoutSeconds: 5}
        livenessProbe: {httpGet: {path: /healthz, port: health}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6}
        # The API server keeps calling this replica's webhook until it learns that the replica is terminating.
        lifecycle: {preStop: {sleep: {seconds: 5}}}
        resources: {{- toYaml .Values.resources | nindent 10 }}
        securityContext: {{- include "flyball.restricted" . | nindent 10 }}
        {{- $secrets := dict }}
        {{- if and .Values.etcd.endpoints .Values.etcd.tlsSecret }}{{ $_ := set $secrets "etcd" .Values.etcd.tlsSecret }}{{ end }}
        {{- with (.Values.approvals).keySecret }}{{ $_ := set $secrets "approvals" . }}{{ end }}
        {{- if (.Values.hub).url }}{{ $_ := set $secrets "hub" .Values.hub.tlsSecret }}{{ end }}
        {{- if $secrets }}
        volumeMounts:
        {{- range $name, $_ := $secrets }}
        - {name: {{ $name }}, mountPath: /etc/{{ $name }}, readOnly: true}
        {{- end }}
      volumes:
      {{- range $name, $secret := $secrets }}
      - {name: {{ $name }}, secret: {secretName: {{ $secret }}}}
      {{- end }}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
    app.kubernetes.io/component: operator
spec:
  ipFamilyPolicy: PreferDualStack
  selector: {{- include "flyball.selector" . | nindent 4 }}
    app.kubernetes.io/component: operator
  ports:
  - {name: control, port: 15590, targetPort: control}
  - {name: webhook, port: 443, targetPort: webhook}
  - {name: page, port: 15598, targetPort: page, appProtocol: http}
  {{- if (.Values.approvals).keySecret }}
  - {name: approvals, port: 15596, targetPort: approvals}
  {{- end }}
---
# Sidecars connect to each replica at its own address. A mesh that allows only registered services, such as Istio with
# REGISTRY_ONLY, learns those addresses from a headless Service.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-replicas
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
    app.kubernetes.io/component: operator
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  # A replica owns shards before it is ready, and while it terminates.
  publishNotReadyAddresses: true
  selector: {{- include "flyball.selector" . | nindent 4 }}
    app.kubernetes.io/component: operator
  ports: [{name: control, port: 15590, appProtocol: tcp}]
{{- if gt (int .Values.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
    app.kubernetes.io/component: operator
spec:
  maxUnavailable: 1
  # A replica that is not ready must not keep a node from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "flyball.selector" . | nindent 6 }}
      app.kubernetes.io/component: operator
{{- end }}
{{- end }}
