# An agent with a valid key and no Flyball annotation, in a namespace that the test has fenced.
apiVersion: apps/v1
kind: Deployment
metadata: {name: coder, namespace: fenced}
spec:
  selector: {matchLabels: {app: coder}}
  template:
    metadata: {labels: {app: coder}}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: agent
        image: example.com/agent:1
        command: [node, -e, 'setInterval(() => {}, 1e6)']
        env:
        - {name: OPENAI_BASE_URL, value: 'http://provider.models.svc/v1'}
        - {name: OPENAI_API_KEY, value: key-of-coder}
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: coder, namespace: fenced}
spec:
  limits:
  - {name: calls, unit: Requests, rates: [{limit: 6000, window: 1m}]}
  - {name: forbidden-host, unit: Concurrency, max: 0, match: {kinds: [HTTP, Tool], upstreams: [forbidden.example.com]}}
