# Deployment coder: injected
#   injection cannot read the envFrom of the container agent, so if that selects a provider such as Azure or Ollama, its calls are not governed; set the provider's variables in env, or add the annotation flyball.dev/capture: all, or off if there is no such provider
# A Service and the agent behind it.
apiVersion: v1
kind: Service
metadata:   {name: coder}   # stays as it is
spec: {selector: {app: coder}, ports: [{port:   80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: coder
  namespace: agents
spec:
  replicas: 2 # a pair
  selector: {matchLabels: {app: coder}}
  template:
    metadata:
      labels: {app: coder, tier: "1"}
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: flyball-state
    spec:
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
          value: coder
        - name: FLYBALL_AGENTS
          value: coder
        - name: FLYBALL_LABELS
          value: app=coder,tier=1
        - name: FLYBALL_NAMESPACE_LABELS
          value: flyball.dev/inject=enabled
        - name: FLYBALL_CONTAINERS
          value: "1"
        - name: FLYBALL_1_OPENAI_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: OPENAI_BASE_URL
              optional: true
        - name: FLYBALL_1_OPENAI_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: OPENAI_BASE_URL
              optional: true
        - name: FLYBALL_1_OPENAI_API_BASE
          valueFrom:
            secretKeyRef:
              name: keys
              key: OPENAI_API_BASE
              optional: true
        - name: FLYBALL_1_OPENAI_API_BASE_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: OPENAI_API_BASE
              optional: true
        - name: FLYBALL_1_ANTHROPIC_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: ANTHROPIC_BASE_URL
              optional: true
        - name: FLYBALL_1_ANTHROPIC_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: ANTHROPIC_BASE_URL
              optional: true
        - name: FLYBALL_1_GOOGLE_GEMINI_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: GOOGLE_GEMINI_BASE_URL
              optional: true
        - name: FLYBALL_1_GOOGLE_GEMINI_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: GOOGLE_GEMINI_BASE_URL
              optional: true
        - name: FLYBALL_1_AWS_ENDPOINT_URL_BEDROCK_RUNTIME
          valueFrom:
            secretKeyRef:
              name: keys
              key: AWS_ENDPOINT_URL_BEDROCK_RUNTIME
              optional: true
        - name: FLYBALL_1_AWS_ENDPOINT_URL_BEDROCK_RUNTIME_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: AWS_ENDPOINT_URL_BEDROCK_RUNTIME
              optional: true
        - name: FLYBALL_1_ANTHROPIC_BEDROCK_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: ANTHROPIC_BEDROCK_BASE_URL
              optional: true
        - name: FLYBALL_1_ANTHROPIC_BEDROCK_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: ANTHROPIC_BEDROCK_BASE_URL
              optional: true
        - name: FLYBALL_1_AWS_BEDROCK_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: AWS_BEDROCK_BASE_URL
              optional: true
        - name: FLYBALL_1_AWS_BEDROCK_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: AWS_BEDROCK_BASE_URL
              optional: true
        - name: FLYBALL_1_ANTHROPIC_BEDROCK_MANTLE_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: ANTHROPIC_BEDROCK_MANTLE_BASE_URL
              optional: true
        - name: FLYBALL_1_ANTHROPIC_BEDROCK_MANTLE_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: ANTHROPIC_BEDROCK_MANTLE_BASE_URL
              optional: true
        - name: FLYBALL_1_ANTHROPIC_AWS_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: ANTHROPIC_AWS_BASE_URL
              optional: true
        - name: FLYBALL_1_ANTHROPIC_AWS_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: ANTHROPIC_AWS_BASE_URL
              optional: true
        - name: FLYBALL_1_GOOGLE_VERTEX_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: GOOGLE_VERTEX_BASE_URL
              optional: true
        - name: FLYBALL_1_GOOGLE_VERTEX_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: GOOGLE_VERTEX_BASE_URL
              optional: true
        - name: FLYBALL_1_ANTHROPIC_VERTEX_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: ANTHROPIC_VERTEX_BASE_URL
              optional: true
        - name: FLYBALL_1_ANTHROPIC_VERTEX_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: ANTHROPIC_VERTEX_BASE_URL
              optional: true
        - name: FLYBALL_1_AZURE_OPENAI_ENDPOINT
          valueFrom:
            secretKeyRef:
              name: keys
              key: AZURE_OPENAI_ENDPOINT
              optional: true
        - name: FLYBALL_1_AZURE_OPENAI_ENDPOINT_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: AZURE_OPENAI_ENDPOINT
              optional: true
        - name: FLYBALL_1_AZURE_API_BASE
          valueFrom:
            secretKeyRef:
              name: keys
              key: AZURE_API_BASE
              optional: true
        - name: FLYBALL_1_AZURE_API_BASE_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: AZURE_API_BASE
              optional: true
        - name: FLYBALL_1_ANTHROPIC_FOUNDRY_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: ANTHROPIC_FOUNDRY_BASE_URL
              optional: true
        - name: FLYBALL_1_ANTHROPIC_FOUNDRY_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: ANTHROPIC_FOUNDRY_BASE_URL
              optional: true
        - name: FLYBALL_1_GROQ_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: GROQ_BASE_URL
              optional: true
        - name: FLYBALL_1_GROQ_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: GROQ_BASE_URL
              optional: true
        - name: FLYBALL_1_GROQ_API_BASE
          valueFrom:
            secretKeyRef:
              name: keys
              key: GROQ_API_BASE
              optional: true
        - name: FLYBALL_1_GROQ_API_BASE_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: GROQ_API_BASE
              optional: true
        - name: FLYBALL_1_MISTRAL_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: MISTRAL_BASE_URL
              optional: true
        - name: FLYBALL_1_MISTRAL_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: MISTRAL_BASE_URL
              optional: true
        - name: FLYBALL_1_MISTRAL_API_BASE
          valueFrom:
            secretKeyRef:
              name: keys
              key: MISTRAL_API_BASE
              optional: true
        - name: FLYBALL_1_MISTRAL_API_BASE_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: MISTRAL_API_BASE
              optional: true
        - name: FLYBALL_1_OPENROUTER_API_BASE
          valueFrom:
            secretKeyRef:
              name: keys
              key: OPENROUTER_API_BASE
              optional: true
        - name: FLYBALL_1_OPENROUTER_API_BASE_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: OPENROUTER_API_BASE
              optional: true
        - name: FLYBALL_1_XAI_API_BASE
          valueFrom:
            secretKeyRef:
              name: keys
              key: XAI_API_BASE
              optional: true
        - name: FLYBALL_1_XAI_API_BASE_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: XAI_API_BASE
              optional: true
        - name: FLYBALL_1_OLLAMA_HOST
          valueFrom:
            secretKeyRef:
              name: keys
              key: OLLAMA_HOST
              optional: true
        - name: FLYBALL_1_OLLAMA_HOST_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: OLLAMA_HOST
              optional: true
        - name: FLYBALL_1_OLLAMA_API_BASE
          valueFrom:
            secretKeyRef:
              name: keys
              key: OLLAMA_API_BASE
              optional: true
        - name: FLYBALL_1_OLLAMA_API_BASE_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: OLLAMA_API_BASE
              optional: true
        - name: FLYBALL_1_OLLAMA_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: OLLAMA_BASE_URL
              optional: true
        - name: FLYBALL_1_OLLAMA_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: OLLAMA_BASE_URL
              optional: true
        - name: FLYBALL_1_VLLM_BASE_URL
          valueFrom:
            secretKeyRef:
              name: keys
              key: VLLM_BASE_URL
              optional: true
        - name: FLYBALL_1_VLLM_BASE_URL_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: VLLM_BASE_URL
              optional: true
        - name: FLYBALL_1_HOSTED_VLLM_API_BASE
          valueFrom:
            secretKeyRef:
              name: keys
              key: HOSTED_VLLM_API_BASE
              optional: true
        - name: FLYBALL_1_HOSTED_VLLM_API_BASE_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: HOSTED_VLLM_API_BASE
              optional: true
        - name: FLYBALL_1_HTTPS_PROXY
          valueFrom:
            secretKeyRef:
              name: keys
              key: HTTPS_PROXY
              optional: true
        - name: FLYBALL_1_HTTPS_PROXY_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: HTTPS_PROXY
              optional: true
        - name: FLYBALL_1_HTTP_PROXY
          valueFrom:
            secretKeyRef:
              name: keys
              key: HTTP_PROXY
              optional: true
        - name: FLYBALL_1_HTTP_PROXY_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: HTTP_PROXY
              optional: true
        - name: FLYBALL_1_NO_PROXY
          valueFrom:
            secretKeyRef:
              name: keys
              key: NO_PROXY
              optional: true
        - name: FLYBALL_1_NO_PROXY_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: NO_PROXY
              optional: true
        - name: FLYBALL_1_https_proxy
          valueFrom:
            secretKeyRef:
              name: keys
              key: https_proxy
              optional: true
        - name: FLYBALL_1_https_proxy_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: https_proxy
              optional: true
        - name: FLYBALL_1_http_proxy
          valueFrom:
            secretKeyRef:
              name: keys
              key: http_proxy
              optional: true
        - name: FLYBALL_1_http_proxy_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: http_proxy
              optional: true
        - name: FLYBALL_1_no_proxy
          valueFrom:
            secretKeyRef:
              name: keys
              key: no_proxy
              optional: true
        - name: FLYBALL_1_no_proxy_2
          valueFrom:
            configMapKeyRef:
              name: coder
              key: no_proxy
              optional: true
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
      - name: prepare
        image: example.com/prepare:1
        env:
        - name: FLYBALL_RUN
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: OPENAI_BASE_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@coder/openai/v1
        - name: OPENAI_API_BASE
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@coder/openai/v1
        - name: ANTHROPIC_BASE_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@coder/anthropic
        - name: GOOGLE_GEMINI_BASE_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@coder/gemini
        - name: FLYBALL_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@coder
        - name: FLYBALL_GRPC
          value: 127.0.0.1:15581
        - name: NO_PROXY
          value: 127.0.0.1,localhost,::1
        - name: no_proxy
          value: 127.0.0.1,localhost,::1
      containers:
      - name: agent
        image: example.com/coder:1
        envFrom:
        - configMapRef: {name: coder}
        - secretRef: {name: keys}
        env:
        - name: FLYBALL_RUN
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: OPENAI_BASE_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@coder/openai.1/v1
        - name: OPENAI_API_BASE
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@coder/openai.1/v1
        - name: ANTHROPIC_BASE_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@coder/anthropic.1
        - name: GOOGLE_GEMINI_BASE_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@coder/gemini.1
        - name: FLYBALL_URL
          value: http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@coder
        - name: FLYBALL_GRPC
          value: 127.0.0.1:15581
        - name: NO_PROXY
          value: $(NO_PROXY),$(no_proxy),127.0.0.1,localhost,::1
        - name: no_proxy
          value: $(NO_PROXY)
        - name: MAIL_URL # of a tool server
          value: $(FLYBALL_URL)/upstream/mail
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
