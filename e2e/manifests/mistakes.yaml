# What goes wrong in clusters: each thing here is a mistake that `kubectl flyball doctor` names.

# For the chart in fixtures/other.
apiVersion: v1
kind: Namespace
metadata: {name: other}
---
# Agents before the label, without it, and with one that means nothing.
apiVersion: v1
kind: Namespace
metadata: {name: early}
---
apiVersion: v1
kind: Namespace
metadata: {name: bare}
---
apiVersion: v1
kind: Namespace
metadata: {name: typo, labels: {flyball.dev/injection: enabled}}
---
apiVersion: v1
kind: Pod
metadata: {name: agent, namespace: early, labels: {app: early}}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: agent, image: 'example.com/agent:1', command: [node, -e, 'setInterval(() => {}, 1e6)']}]
---
apiVersion: v1
kind: Pod
metadata: {name: agent, namespace: bare, labels: {app: bare}}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: agent, image: 'example.com/agent:1', command: [node, -e, 'setInterval(() => {}, 1e6)']}]
---
# Injection rejects this pod, so it opts out until it exists.
apiVersion: v1
kind: Pod
metadata: {name: on-host, namespace: agents, labels: {app: on-host, flyball.dev/inject: disabled}}
spec:
  hostNetwork: true
  terminationGracePeriodSeconds: 0
  containers: [{name: agent, image: 'example.com/agent:1', command: [node, -e, 'setInterval(() => {}, 1e6)']}]
---
# An agent with the key of a provider that has no base URL variable.
apiVersion: apps/v1
kind: Deployment
metadata: {name: past, namespace: agents}
spec:
  selector: {matchLabels: {app: past}}
  template:
    metadata: {labels: {app: past}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: agent
        image: example.com/agent:1
        command: [node, -e, 'setInterval(() => {}, 1e6)']
        env: [{name: DEEPSEEK_API_KEY, value: unused}]
---
# A sidecar whose image nobody has.
apiVersion: v1
kind: Pod
metadata: {name: unpulled, namespace: agents}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: agent, image: 'example.com/agent:1', command: [node, -e, 'setInterval(() => {}, 1e6)']}]
  initContainers: [{name: flyball, restartPolicy: Always, image: 'flyball.invalid/flyball:0.0.1'}]
---
# Policies: one selects nobody because of a letter, one has no such time zone, one counts users alone and restricts a tool.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: letter, namespace: agents}
spec:
  selector: {matchLabels: {app: code-reveiw}}
  limits: [{name: calls, unit: Requests, rates: [{limit: 10, window: 1s}]}]
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: zone, namespace: agents}
spec:
  limits: [{name: money, unit: USD, budget: {limit: '10', period: Day, timeZone: Mars/Olympus}}]
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: users, namespace: agents}
spec:
  limits: [{name: tokens, per: [user], unit: TotalTokens, rates: [{limit: 10k, window: 1h}]}]
  allowedTools: [search]
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: model, namespace: agents}
spec:
  limits: [{name: calls, match: {models: [gtp-4o]}, unit: Requests, rates: [{limit: 10, window: 1m}]}]
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bare, namespace: bare}
spec:
  selector: {matchLabels: {app: bare}}
  limits: [{name: calls, unit: Requests, rates: [{limit: 10, window: 1s}]}]
---
# A node whose clock is ahead: this is what it would tell.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: hasty, namespace: kube-node-lease}
spec: {holderIdentity: hasty, renewTime: '2099-01-01T00:00:00.000000Z'}
