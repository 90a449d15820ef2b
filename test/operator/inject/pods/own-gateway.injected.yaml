# Pod reviewer: injected
apiVersion: v1
kind: Pod
metadata:
  name: reviewer
  labels: {flyball.dev/inject: enabled}
  annotations:
    flyball.dev/agent: code-review
    flyball.dev/upstreams: mail=http://mail.tools:9000
    cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: flyball-state
spec:
  containers:
    - name: agent
      image: example.com/review:1
      env:
        - name: FLYBALL_RUN
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: OPENAI_API_BASE
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@code-review/openai.1/v1
        - name: GOOGLE_GEMINI_BASE_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@code-review/gemini
        - name: FLYBALL_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@code-review
        - name: FLYBALL_GRPC
          value: 127.0.0.1:15581
        - name: no_proxy
          value: .corp.example,127.0.0.1,localhost,::1
        - name: OPENAI_BASE_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@code-review/openai.1/v1
        - {name: HTTPS_PROXY, value: "http://proxy.corp.example:3128"}
        - name: NO_PROXY
          value: .corp.example,127.0.0.1,localhost,::1
        - name: ANTHROPIC_BASE_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@code-review/anthropic.1
      securityContext: {readOnlyRootFilesystem: true}
    - name: other
      image: example.com/other:1
      env:
        - name: FLYBALL_RUN
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: OPENAI_API_BASE
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@code-review/openai.2/v1
        - name: ANTHROPIC_BASE_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@code-review/anthropic
        - name: GOOGLE_GEMINI_BASE_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@code-review/gemini
        - name: FLYBALL_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@code-review
        - name: FLYBALL_GRPC
          value: 127.0.0.1:15581
        - name: NO_PROXY
          value: 127.0.0.1,localhost,::1
        - name: no_proxy
          value: 127.0.0.1,localhost,::1
        - {name: GATEWAY, value: llm.corp.example}
        - name: OPENAI_BASE_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@code-review/openai.2/v1
  volumes:
    - name: flyball-identity
      projected:
        sources:
          - configMap:
              name: flyball-ca
              optional: true
              items:
                - key: ca.crt
                  path: ca/ca.crt
          - serviceAccountToken:
              audience: flyball.dev/control-plane
              expirationSeconds: 3600
              path: token/token
    - name: flyball-state
      emptyDir:
        sizeLimit: 64Mi
    - {name: cache, emptyDir: {}}
  initContainers:
    - name: flyball
      image: example.com/flyball:1
      imagePullPolicy: IfNotPresent
      args:
        - serve
      restartPolicy: Always
      env:
        - name: FLYBALL_CONTROL
          value: https://flyball.flyball.svc:15590
        - name: FLYBALL_CONTROL_CA
          value: /var/run/flyball/ca/ca.crt
        - name: FLYBALL_CONTROL_TOKEN
          value: /var/run/flyball/token/token
        - name: FLYBALL_POD_STATE
          value: /var/run/flyball-state
        - name: FLYBALL_POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: FLYBALL_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: FLYBALL_HEALTH_HOST
          value: "*"
        - name: FLYBALL_PORT
          value: "15580"
        - name: FLYBALL_GRPC_PORT
          value: "15581"
        - name: FLYBALL_HEALTH_PORT
          value: "15582"
        - name: FLYBALL_AGENT
          value: code-review
        - name: FLYBALL_AGENTS
          value: code-review
        - name: FLYBALL_LABELS
          value: flyball.dev/inject=enabled
        - name: FLYBALL_NAMESPACE_LABELS
          value: flyball.dev/inject=enabled
        - name: FLYBALL_UPSTREAMS
          value: mail=http://mail.tools:9000
        - name: FLYBALL_CONTAINERS
          value: "2"
        - name: FLYBALL_0_REF_GATEWAY_e8972bdcd48661b7
          value: llm.corp.example
        - name: FLYBALL_1_OPENAI_BASE_URL
          value: https://llm.corp.example/v1
        - name: FLYBALL_1_ANTHROPIC_BASE_URL
          valueFrom:
            configMapKeyRef:
              name: llm
              key: anthropic
        - name: FLYBALL_1_HTTPS_PROXY
          value: http://proxy.corp.example:3128
        - name: FLYBALL_1_NO_PROXY
          value: .corp.example
        - name: FLYBALL_2_OPENAI_BASE_URL
          value: https://$(FLYBALL_0_REF_GATEWAY_e8972bdcd48661b7)/v1
      ports:
        - name: flyball-metrics
          containerPort: 15582
      startupProbe:
        exec:
          command:
            - /usr/local/bin/node
            - --eval
            - (function wait() { net.connect(15581, '127.0.0.1', () => process.exit()).on('error', () => setTimeout(wait, 50)) })()
        periodSeconds: 1
        timeoutSeconds: 60
        failureThreshold: 3
      readinessProbe:
        httpGet:
          path: /readyz
          port: 15582
        timeoutSeconds: 5
      securityContext:
        runAsNonRoot: true
        runAsUser: 15580
        runAsGroup: 15580
        readOnlyRootFilesystem: true
        allowPrivilegeEscalation: false
        capabilities:
          drop:
            - ALL
        seccompProfile:
          type: RuntimeDefault
      terminationMessagePolicy: FallbackToLogsOnError
      volumeMounts:
        - name: flyball-identity
          mountPath: /var/run/flyball
          readOnly: true
        - name: flyball-state
          mountPath: /var/run/flyball-state
      resources:
        requests:
          cpu: 50m
          memory: 128Mi
        limits:
          memory: 512Mi
