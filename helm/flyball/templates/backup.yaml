{{- if (.Values.backup).schedule }}
{{- if not .Values.backup.claim }}{{ fail "backup.schedule requires backup.claim: see docs/kubernetes/backup.md#schedule-backups" }}{{ end }}
{{- /* CronJob names are limited to 52 characters. */}}
{{- $name := printf "%s-backup" (.Release.Name | trunc 38 | trimSuffix "-") }}
{{- $ownEtcd := not .Values.etcd.endpoints }}
{{- $hasTls := or $ownEtcd .Values.etcd.tlsSecret }}
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "flyball.metadata" (dict "root" . "component" "backup" "name" $name) | nindent 2 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A Job whose pod cannot start would otherwise block all later backups.
      activeDeadlineSeconds: 900
      template:
        metadata: {{- include "flyball.podMetadata" (dict "root" . "component" "backup") | nindent 10 }}
        spec:
          {{- include "flyball.podSpec" (dict "root" . "component" "backup") | nindent 10 }}
          automountServiceAccountToken: false
          restartPolicy: Never
          securityContext: {{ include "flyball.podSecurityContext" . }}
          containers:
          - name: backup
            image: {{ include "flyball.ownImage" . }}
            imagePullPolicy: {{ .Values.image.pullPolicy }}
            args: [backup, save, /backups, --keep={{ .Values.backup.keep | default 48 | int }}]
            env:
            {{- include "flyball.etcdEnv" . | nindent 12 }}
            {{- if $ownEtcd }}
            - {name: FLYBALL_ETCD_CA, value: /etc/etcd/ca.crt}
            - {name: FLYBALL_ETCD_CERT, value: /etc/etcd/tls.crt}
            - {name: FLYBALL_ETCD_KEY, value: /etc/etcd/tls.key}
            {{- end }}
            resources: {{- toYaml .Values.resources | nindent 14 }}
            securityContext: {{- include "flyball.restricted" . | nindent 14 }}
            volumeMounts:
            - {name: backups, mountPath: /backups}
            {{- if $hasTls }}
            - {name: etcd, mountPath: /etc/etcd, readOnly: true}
            {{- end }}
          volumes:
          - {name: backups, persistentVolumeClaim: {claimName: {{ .Values.backup.claim | quote }}}}
          {{- if $ownEtcd }}
          # The CA's private key is not mounted.
          - name: etcd
            secret:
              secretName: {{ .Release.Name }}-etcd
              items: [{key: ca.crt, path: ca.crt}, {key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
          {{- else if $hasTls }}
          - {name: etcd, secret: {secretName: {{ .Values.etcd.tlsSecret | quote }}}}
          {{- end }}
---
# Never scheduled: a template for a pod from which to copy backups. See docs/kubernetes/backup.md#fetch-a-scheduled-backup.
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "flyball.metadata" (dict "root" . "component" "backup-reader" "name" (printf "%s-reader" $name)) | nindent 2 }}
spec:
  schedule: '@yearly'
  suspend: true
  jobTemplate:
    spec:
      backoffLimit: 0
      ttlSecondsAfterFinished: 0
      template:
        metadata: {{- include "flyball.podMetadata" (dict "root" . "component" "backup-reader") | nindent 10 }}
        spec:
          {{- include "flyball.podSpec" (dict "root" . "component" "backup-reader") | nindent 10 }}
          automountServiceAccountToken: false
          restartPolicy: Never
          terminationGracePeriodSeconds: 1
          securityContext: {{ include "flyball.podSecurityContext" . }}
          containers:
          - name: reader
            image: {{ include "flyball.ownImage" . }}
            imagePullPolicy: {{ .Values.image.pullPolicy }}
            # Exits after 10 minutes, because backups on another node wait for the volume.
            command: [/usr/local/bin/node, --eval, 'console.log(fs.globSync("/backups/*.backup").sort().join("\n")); setTimeout(() => {}, 600_000)']
            resources: {{- toYaml .Values.resources | nindent 14 }}
            securityContext: {{- include "flyball.restricted" . | nindent 14 }}
            volumeMounts: [{name: backups, mountPath: /backups, readOnly: true}]
          volumes:
          - {name: backups, persistentVolumeClaim: {claimName: {{ .Values.backup.claim | quote }}}}
{{- if .Values.networkPolicy.enabled }}
{{- $backupPods := dict "matchLabels" (include "flyball.selector" . | fromYaml | merge (dict "app.kubernetes.io/component" "backup")) }}
{{- $etcdPods := dict "matchLabels" (include "flyball.selector" . | fromYaml | merge (dict "app.kubernetes.io/component" "etcd")) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "flyball.metadata" (dict "root" . "component" "backup" "name" $name) | nindent 2 }}
spec:
  podSelector: {{ toJson $backupPods }}
  policyTypes: [Ingress, Egress]
  egress:
  - {{ include "flyball.dnsEgress" . }}
  {{- range .Values.etcd.endpoints }}
  - ports: [{port: {{ (urlParse .).host | regexFind ":[0-9]+$" | trimPrefix ":" | default (ternary 443 80 (hasPrefix "https:" .)) }}}]
  {{- else }}
  - {to: [{podSelector: {{ toJson $etcdPods }}}], ports: [{port: 2379}]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "flyball.metadata" (dict "root" . "component" "backup" "name" (printf "%s-etcd" $name)) | nindent 2 }}
spec:
  podSelector: {{ toJson $etcdPods }}
  policyTypes: [Ingress]
  ingress:
  - {from: [{podSelector: {{ toJson $backupPods }}}], ports: [{port: client}]}
  {{- end }}
{{- end }}
{{- end }}
