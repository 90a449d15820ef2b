# Two monthly budgets and a rate, and an agent that uses them: see spenders.ts.
apiVersion: v1
kind: Namespace
metadata: {name: bank, labels: {flyball.dev/inject: enabled}}
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: money, namespace: bank}
spec:
  limits:
  - {name: large, match: {models: ['claude-sonnet-*']}, unit: USD, budget: {limit: '20000.00', period: Month}}
  - {name: small, match: {models: ['claude-haiku-*']}, unit: USD, budget: {limit: '20.00', period: Month}}
  - name: rate
    match: {models: ['claude-opus-*']}
    unit: Requests
    rates: [{limit: 120, window: 1m, burst: 5}]
    onLimit: {action: Deny}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: spender, namespace: bank}
spec:
  replicas: 0
  selector: {matchLabels: {app: spender}}
  template:
    metadata: {labels: {app: spender}}
    spec:
      containers:
      - name: agent
        image: example.com/spender:1
        env:
        - {name: ANTHROPIC_BASE_URL, value: 'http://provider.models.svc'}
        - {name: AGENT_CALLS_PER_S, value: '0.5'}
        resources: {requests: {cpu: 50m}}
        readinessProbe: {tcpSocket: {port: 8081}, periodSeconds: 1}
