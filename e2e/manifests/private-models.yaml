# A provider with a certificate of a private CA, and two agents of it.
apiVersion: v1
kind: Pod
metadata: {name: private, namespace: models, labels: {app: private}}
spec:
  terminationGracePeriodSeconds: 0
  securityContext: {sysctls: [{name: net.ipv4.ip_unprivileged_port_start, value: '0'}]}
  containers:
  - name: provider
    image: example.com/private-models:1
    args: [serve, sk-of-the-agent-itself, sk-first-of-the-sidecar, sk-second-of-the-sidecar]
    volumeMounts: [{name: tls, mountPath: /tls}]
    readinessProbe: {tcpSocket: {port: 443}, periodSeconds: 1}
  volumes: [{name: tls, secret: {secretName: private}}]
---
apiVersion: v1
kind: Service
metadata: {name: private, namespace: models}
spec: {selector: {app: private}, ports: [{port: 443}]}
---
# No variable names its CA, as if that were in its image.
apiVersion: apps/v1
kind: Deployment
metadata: {name: code-review, namespace: agents}
spec:
  selector: {matchLabels: {app: code-review}}
  template:
    metadata: {labels: {app: code-review}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: agent
        image: example.com/private-models:1
        env:
        - {name: OPENAI_BASE_URL, value: 'https://private.models.svc/v1'}
        - {name: OPENAI_API_KEY, value: sk-of-the-agent-itself}
        volumeMounts: [{name: ca, mountPath: /opt/ca}]
      volumes: [{name: ca, configMap: {name: own-ca}}]
---
# Its Secret is not there yet.
apiVersion: v1
kind: Pod
metadata:
  name: early
  namespace: agents
  annotations: {flyball.dev/provider-keys: 'anthropic=llm-keys/OPENAI_API_KEY,gemini=llm-keys/OPENAI_API_KEY'}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - name: agent
    image: example.com/private-models:1
    env:
    - {name: OPENAI_BASE_URL, value: 'https://private.models.svc/v1'}
    - {name: OPENAI_API_KEY, value: sk-of-the-agent-itself}
    - {name: ANTHROPIC_BASE_URL, value: 'https://private.models.svc'}
    - {name: GOOGLE_GEMINI_BASE_URL, value: 'https://private.models.svc'}
    - {name: NODE_EXTRA_CA_CERTS, value: /opt/company.pem}
    volumeMounts: [{name: ca, mountPath: /opt/company.pem, subPath: ca.crt}]
  volumes: [{name: ca, configMap: {name: own-ca}}]
