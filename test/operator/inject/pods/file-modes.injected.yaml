# Deployment coder: injected
apiVersion: apps/v1
kind: Deployment
metadata: {name: coder}
spec:
  template:
    spec:
      hostNetwork: no
      terminationGracePeriodSeconds: 1_00
      containers:
      - name: agent
        image: python:3
        tty: yes
        securityContext: {readOnlyRootFilesystem: on, runAsUser: 0x3E8}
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
      - name: key
        secret: {secretName: ssh-key, defaultMode: 0400} # Its owner alone.
      - name: settings
        configMap:
          name: settings
          defaultMode: 0o440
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
        - name: FLYBALL_NAMESPACE_LABELS
          value: flyball.dev/inject=enabled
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
    metadata:
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: flyball-state
