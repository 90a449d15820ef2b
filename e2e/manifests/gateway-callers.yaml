# An injected pod, and a pod that has only a base URL and a CA, under one policy.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: shared, namespace: functions}
spec:
  selector: {matchLabels: {team: billing}}
  limits:
  - {name: calls, match: {models: [gpt-4o]}, unit: Requests, budget: {limit: 20, period: Total}}
  - {name: pace, match: {models: [gpt-5]}, unit: Requests, rates: [{limit: 2, window: 1s}], onLimit: {maxWait: 60s}}
  requireApproval: [{tools: [pay]}]
---
apiVersion: v1
kind: Pod
metadata: {name: injected, namespace: functions, labels: {team: billing}}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - name: agent
    image: example.com/agent:1
    command: [node, -e, 'setInterval(() => {}, 1e6)']
    env: [{name: OPENAI_BASE_URL, value: 'http://provider.models.svc/v1'}]
---
apiVersion: v1
kind: Pod
metadata: {name: function, namespace: functions, labels: {team: billing, flyball.dev/gateway-caller: 'true'}}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - name: agent
    image: example.com/agent:1
    command: [node, -e, 'setInterval(() => {}, 1e6)']
    env:
    - {name: OPENAI_BASE_URL, value: 'https://flyball-gateway.functions.svc/openai/v1'}
    - {name: NODE_EXTRA_CA_CERTS, value: /gateway/ca.crt}
    volumeMounts: [{name: gateway, mountPath: /gateway}]
  volumes:
  - name: gateway
    projected:
      sources:
      - secret: {name: gateway-tls, items: [{key: tls.crt, path: ca.crt}]}
      - serviceAccountToken: {audience: flyball-gateway, path: token}
---
# The provider accepts the whole namespace, so only the chart's policy keeps a caller from it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: functions, namespace: models}
spec:
  podSelector: {}
  policyTypes: [Ingress]
  ingress:
  - from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: functions}}}]
