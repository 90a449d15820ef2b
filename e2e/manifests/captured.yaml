# An agent with OpenAI's URL in its code. That name leads to the provider of private-models.yaml.
apiVersion: v1
kind: Namespace
metadata:
  name: captured
  labels: {flyball.dev/inject: enabled, flyball.dev/enforce: 'true', pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: agent, namespace: captured}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: company, namespace: captured}
data: {ca.crt: CA_TEXT, NODE_OPTIONS: '--title="own option"'}
---
apiVersion: v1
kind: Secret
metadata: {name: llm, namespace: captured}
stringData: {OPENAI_API_KEY: sk-first-of-the-sidecar}
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: fixed, namespace: captured}
spec:
  limits:
  - {name: one-call, unit: Requests, match: {models: [gpt-5-mini]}, budget: {limit: 1, period: Total}}
---
apiVersion: v1
kind: Pod
metadata:
  name: fixed
  namespace: captured
  annotations: {flyball.dev/capture: hooks, flyball.dev/upstream-ca: company, flyball.dev/provider-keys: openai=llm}
spec:
  serviceAccountName: agent
  terminationGracePeriodSeconds: 0
  hostAliases: [{ip: PROVIDER_ADDRESS, hostnames: [api.openai.com]}]
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  initContainers:
  - name: first
    image: example.com/private-models:1
    securityContext: &restricted {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
    env: [{name: NODE_OPTIONS, valueFrom: {configMapKeyRef: {name: company, key: NODE_OPTIONS}}}]
    command:
    - node
    - -e
    - |
      const socket = net.connect(443, 'api.openai.com', () => {
        console.log(`${process.title}, ${socket.remoteAddress === '127.0.0.1' ? 'hooked' : 'past'}`);
        socket.destroy();
      });
  containers:
  - name: agent
    image: example.com/private-models:1
    securityContext: *restricted
    envFrom: [{secretRef: {name: llm}}]
    readinessProbe: {tcpSocket: {port: 8000}, periodSeconds: 1}
    # One process makes every call, to the model in the path of a request.
    command:
    - node
    - -e
    - |
      const call = (model) => fetch('https://api.openai.com/v1/chat/completions', {
        method: 'POST',
        headers: { 'content-type': 'application/json', authorization: `Bearer ${process.env.OPENAI_API_KEY}` },
        body: JSON.stringify({ model, max_completion_tokens: 8, messages: [{ role: 'user', content: 'What next?' }] }),
      }).then(async (answer) => `${answer.status} ${await answer.text()}`, (error) => String(error.cause));
      http.createServer(async ({ url }, response) => response.end(await call(url.slice(1)))).listen(8000);
