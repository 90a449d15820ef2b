{{- if not (.Values.hub).clusters }}
{{- /* `helm test` checks that a sidecar finds the control plane, verifies it, authenticates, and gets policies. */}}
{{- /* A failed test pod is kept, so that you can read its log. */}}
{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-test
  namespace: {{ .Release.Namespace | quote }}
  {{- include "flyball.podMetadata" (dict "root" . "component" "test" "annotations" $hook) | nindent 2 }}
spec:
  {{- include "flyball.podSpec" (dict "root" . "component" "test") | nindent 2 }}
  automountServiceAccountToken: false
  restartPolicy: Never
  activeDeadlineSeconds: 60
  containers:
  - name: sidecar
    image: {{ include "flyball.ownImage" . }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    args:
    - run
    - --control={{ include "flyball.control" . }}
    - --control-ca=/var/run/flyball/ca.crt
    - --control-token=/var/run/flyball/token
    - --
    - /usr/local/bin/node
    - --eval
    - |
      for (;;) {
        const answer = await fetch('http://127.0.0.1:15582/readyz').catch((error) => new Response(error.message, { status: 503 }));
        const checks = await answer.text();
        console.log(checks);
        if (answer.ok && !checks.includes('"ok":false')) break;
        await new Promise((resolve) => setTimeout(resolve, 1_000));
      }
    env:
    - {name: FLYBALL_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {name: FLYBALL_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
    {{- with .Values.sidecar.cpuLimit }}
    resources: {requests: {memory: 128Mi}, limits: {cpu: {{ . | quote }}, memory: 512Mi}}
    {{- else }}
    resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {memory: 512Mi}}
    {{- end }}
    securityContext: {{- include "flyball.restricted" . | nindent 6 }}
    volumeMounts: [{name: identity, mountPath: /var/run/flyball, readOnly: true}]
  volumes:
  - name: identity
    projected:
      sources:
      - configMap: {name: flyball-ca}
      - serviceAccountToken: {audience: flyball.dev/control-plane, path: token}
{{- end }}
