{{- define "flyball.etcdFlags" -}}
{{- $name := printf "%s-etcd" .Release.Name }}
{{- $domain := printf "%s.%s.svc" $name .Release.Namespace -}}
- --name=$(POD_NAME)
- --data-dir=/var/lib/etcd/data
{{- /* etcd treats 0.0.0.0 as all IPv4 and IPv6 addresses. [::] would fail on a node without IPv6. */}}
- --listen-client-urls=https://0.0.0.0:2379
- --listen-peer-urls=https://0.0.0.0:2380
- --listen-metrics-urls=http://0.0.0.0:2381
- --advertise-client-urls=https://$(POD_NAME).{{ $domain }}:2379
- --initial-advertise-peer-urls=https://$(POD_NAME).{{ $domain }}:2380
- --initial-cluster={{ range $i := until (int .Values.etcd.replicas) }}{{ if $i }},{{ end }}{{ $name }}-{{ $i }}=https://{{ $name }}-{{ $i }}.{{ $domain }}:2380{{ end }}
- --cert-file=/etc/etcd/tls.crt
- --key-file=/etc/etcd/tls.key
- --trusted-ca-file=/etc/etcd/ca.crt
- --client-cert-auth
- --peer-cert-file=/etc/etcd/tls.crt
- --peer-key-file=/etc/etcd/tls.key
- --peer-trusted-ca-file=/etc/etcd/ca.crt
- --peer-client-cert-auth
- --auto-compaction-mode=periodic
- --auto-compaction-retention=1h
{{- /* By default etcd keeps its last 5,000 to 15,000 writes in memory, and usage history writes are large. */}}
- --snapshot-count=1000
- --snapshot-catchup-entries=500
{{- with .Values.etcd.quota }}
- --quota-backend-bytes={{ mul (regexFind "[0-9]+" .) (ternary 1073741824 1048576 (hasSuffix "Gi" .)) }}
{{- end }}
{{- end }}
{{- if not .Values.etcd.endpoints }}
{{- $name := printf "%s-etcd" .Release.Name }}
{{- $several := gt (int .Values.etcd.replicas) 1 }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | default dict }}
{{- $members := dig "spec" "replicas" .Values.etcd.replicas $running | int }}
{{- if ne $members (int .Values.etcd.replicas) }}
{{- fail (printf "etcd.replicas: cannot be changed after installation (etcd has %d member(s)): see docs/kubernetes/production.md#high-availability" $members) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
    app.kubernetes.io/component: etcd
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.etcd.replicas }}
  # Members must discover each other before they are ready.
  podManagementPolicy: Parallel
  {{- if not .Values.etcd.persistence.enabled }}
  {{- $partition := 0 }}
  {{- range $i := until $members }}
  {{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $i) | default dict }}
  {{- if ne (dig "status" "phase" "" $pod) "Pending" }}{{ $partition = $members }}{{ end }}
  {{- end }}
  # The data is lost with the pod, so an upgrade replaces the members only if none of them has started.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: {{ $partition }}}}
  {{- end }}
  selector:
    matchLabels: {{- include "flyball.selector" . | nindent 6 }}
      app.kubernetes.io/component: etcd
  template:
    metadata: {{- include "flyball.podMetadata" (dict "root" . "component" "etcd") | nindent 6 }}
    spec:
      {{- include "flyball.podSpec" (dict "root" . "component" "etcd") | nindent 6 }}
      automountServiceAccountToken: false
      securityContext: {{ include "flyball.podSecurityContext" . }}
      {{- if $several }}
      # Replaces a member that has lost its data.
      initContainers:
      - name: prepare
        image: {{ include "flyball.ownImage" . }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        args:
        - etcd-member
        - /run/etcd/config.json
        - --
        {{- include "flyball.etcdFlags" . | nindent 8 }}
        env: [{name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
        resources: {{- toYaml .Values.etcd.resources | nindent 10 }}
        securityContext: {{- include "flyball.restricted" . | nindent 10 }}
        volumeMounts:
        - {name: data, mountPath: /var/lib/etcd, readOnly: true}
        - {name: tls, mountPath: /etc/etcd, readOnly: true}
        - {name: config, mountPath: /run/etcd}
      {{- end }}
      containers:
      - name: etcd
        image: {{ include "flyball.etcdImage" . }}
        imagePullPolicy: {{ .Values.etcd.image.pullPolicy }}
        command: [etcd]
        {{- if $several }}
        args: [--config-file=/run/etcd/config.json]
        {{- else }}
        args: {{- include "flyball.etcdFlags" . | nindent 8 }}
        env: [{name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
        {{- end }}
        ports: [{name: client, containerPort: 2379}, {name: peer, containerPort: 2380}, {name: metrics, containerPort: 2381}]
        startupProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 1, failureThreshold: 120}
        readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 2}
        livenessProbe: {httpGet: {path: /livez, port: metrics}, periodSeconds: 10, failureThreshold: 6}
        # An uninstall or a drain ends the operators at the same time. They begin to save their usage after 5 s.
        lifecycle: {preStop: {sleep: {seconds: 10}}}
        resources: {{- toYaml .Values.etcd.resources | nindent 10 }}
        securityContext: {{- include "flyball.restricted" . | nindent 10 }}
        volumeMounts:
        - {name: data, mountPath: /var/lib/etcd}
        - {name: tls, mountPath: /etc/etcd, readOnly: true}
        {{- if $several }}
        - {name: config, mountPath: /run/etcd, readOnly: true}
        {{- end }}
      volumes:
      {{- if $several }}
      - {name: config, emptyDir: {medium: Memory}}
      {{- end }}
      # The first operator creates this Secret; members wait for it.
      - name: tls
        secret:
          secretName: {{ $name }}
          defaultMode: 0440
          items: [{key: ca.crt, path: ca.crt}, {key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
      {{- if not .Values.etcd.persistence.enabled }}
      - {name: data, emptyDir: {}}
      {{- end }}
  {{- if .Values.etcd.persistence.enabled }}
  volumeClaimTemplates:
  - metadata: {name: data}
    {{- /* Volume claim templates are immutable, so reuse those of an existing StatefulSet. */}}
    {{- with dig "spec" "volumeClaimTemplates" (list) $running | first }}
    spec: {{- toYaml .spec | nindent 6 }}
    {{- else }}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: {{ .Values.etcd.persistence.size }}}}
      {{- with .Values.etcd.persistence.storageClassName }}
      storageClassName: {{ . }}
      {{- end }}
    {{- end }}
  {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
    app.kubernetes.io/component: etcd
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  publishNotReadyAddresses: true
  selector: {{- include "flyball.selector" . | nindent 4 }}
    app.kubernetes.io/component: etcd
  ports: [{name: client, port: 2379}, {name: peer, port: 2380}]
{{- if $several }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "flyball.labels" . | nindent 4 }}
    app.kubernetes.io/component: etcd
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "flyball.selector" . | nindent 6 }}
      app.kubernetes.io/component: etcd
{{- end }}
{{- end }}
