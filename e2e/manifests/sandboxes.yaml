# What the manual's warm pool needs in this test: an empty pool, whose claims start a new pod, and a way to the provider.
apiVersion: extensions.agents.x-k8s.io/v1beta1
kind: SandboxWarmPool
metadata: {name: empty, namespace: agents}
spec: {replicas: 0, sandboxTemplateRef: {name: coder}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: provider, namespace: agents}
spec:
  podSelector: {}
  policyTypes: [Egress]
  egress:
  - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: models}}}]
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: billing, namespace: agents}
spec:
  limits:
  - {name: calls, match: {agents: ['billing*']}, per: [agent], unit: Requests, budget: {limit: 2, period: Month}}
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: frozen, namespace: agents}
spec:
  selector: {matchLabels: {sandbox.users.io/frozen: 'true'}}
  stops: [{allCalls: true}]
