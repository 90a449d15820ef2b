# Three agents that want more than their limit, and two policies that select nothing until a label changes.
apiVersion: apps/v1
kind: Deployment
metadata: {name: code-review, namespace: agents}
spec:
  replicas: 3
  selector: {matchLabels: {app: code-review}}
  template:
    metadata: {labels: {app: code-review}}
    spec:
      containers:
      - name: agent
        image: example.com/agent:1
        env:
        - {name: OPENAI_BASE_URL, value: 'http://provider.models.svc/v1'}
        # So the provider's meter has an account for each pod.
        - {name: OPENAI_API_KEY, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: AGENT_CALLS_PER_S, value: '4'}
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: code-review, namespace: agents}
spec:
  selector: {matchLabels: {app: code-review}}
  limits:
  - {name: calls, unit: Requests, rates: [{limit: 240, window: 1m, burst: 6}], onLimit: {action: Deny}}
  - {name: monthly, unit: USD, budget: {limit: '100.00', period: Month}}
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: quarantine, namespace: agents}
spec:
  selector: {matchLabels: {quarantine: 'true'}}
  stops: [{allCalls: true}]
---
apiVersion: flyball.dev/v1alpha1
kind: ClusterRateLimitPolicy
metadata: {name: free-tier}
spec:
  namespaceSelector: {matchLabels: {tier: free}}
  limits:
  - {name: calls, unit: Requests, rates: [{limit: 120, window: 1m, burst: 6}], onLimit: {action: Deny}}
