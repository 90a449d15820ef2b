# Agents that stay well within a budget and a rate, so that each of their calls should pass.
apiVersion: v1
kind: Namespace
metadata: {name: calm, labels: {flyball.dev/inject: enabled}}
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: calm, namespace: calm}
spec:
  limits:
  - {name: large, match: {models: ['claude-sonnet-*']}, unit: USD, budget: {limit: '20000.00', period: Month}}
  - name: small
    match: {models: ['claude-haiku-*']}
    unit: Requests
    rates: [{limit: 1200, window: 1m}]
    onLimit: {action: Deny}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: calm, namespace: calm}
spec:
  replicas: 27
  selector: {matchLabels: {app: calm}}
  template:
    metadata: {labels: {app: calm}}
    spec:
      containers:
      - name: agent
        image: example.com/spender:1
        env:
        - {name: ANTHROPIC_BASE_URL, value: 'http://provider.models.svc'}
        - {name: AGENT_CALLS_PER_S, value: '0.25'}
        - {name: AGENT_SECONDS, value: '3600'}
