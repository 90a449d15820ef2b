# What goes wrong in clusters: each thing here is a mistake that `kubectl flyball doctor` names.

# Another installation, which is none: its certificate ends soon, its webhook has a wrong name, and one replica alone.
apiVersion: v1
kind: Namespace
metadata: {name: other}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: other
  namespace: other
  labels: &other {app.kubernetes.io/name: flyball, app.kubernetes.io/instance: other, app.kubernetes.io/component: operator}
spec:
  replicas: 1
  selector: {matchLabels: *other}
  template:
    metadata: {labels: *other}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: operator
        image: flyball.dev/flyball:0.1.0
        command: [node, -e, 'require("https").createServer(process.env, () => {}).listen(15594); require("http").createServer().listen(15592)']
        env:
        - {name: cert, value: CERTIFICATE}
        - {name: key, value: KEY}
---
apiVersion: v1
kind: Service
metadata: {name: other, namespace: other}
spec: {selector: {app.kubernetes.io/instance: other}, ports: [{port: 443, targetPort: 15594}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: misnamed}
webhooks:
- name: pods.flyball.dev
  clientConfig: {service: {name: other, namespace: other}}
  admissionReviewVersions: [v1]
  sideEffects: None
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
apiVersion: v1
kind: Pod
metadata: {name: on-host, namespace: agents}
spec:
  hostNetwork: true
  terminationGracePeriodSeconds: 0
  containers: [{name: agent, image: 'example.com/agent:1', command: [node, -e, 'setInterval(() => {}, 1e6)']}]
---
# No room for sidecars.
apiVersion: v1
kind: ResourceQuota
metadata: {name: compute, namespace: early}
spec: {hard: {requests.memory: 64Mi}}
---
apiVersion: v1
kind: Namespace
metadata: {name: tight, labels: {flyball.dev/inject: enabled}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: sizes, namespace: tight}
spec: {limits: [{type: Container, max: {memory: 100Mi}}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: small, namespace: tight}
spec:
  replicas: 0
  selector: {matchLabels: {app: small}}
  template:
    metadata: {labels: {app: small}}
    spec: {containers: [{name: agent, image: 'example.com/agent:1'}]}
---
# An agent whose base URL is made of something else.
apiVersion: v1
kind: Pod
metadata: {name: past, namespace: agents}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - name: agent
    image: example.com/agent:1
    command: [node, -e, 'setInterval(() => {}, 1e6)']
    env: [{name: HOST, value: provider.models.svc}, {name: OPENAI_BASE_URL, value: 'http://$(HOST)/v1'}]
---
# Sidecars whose image nobody has, and that need more memory than they may.
apiVersion: v1
kind: Pod
metadata: {name: unpulled, namespace: agents}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: agent, image: 'example.com/agent:1', command: [node, -e, 'setInterval(() => {}, 1e6)']}]
  initContainers: [{name: flyball, restartPolicy: Always, image: 'flyball.dev/flyball:0.0.1'}]
---
apiVersion: v1
kind: Pod
metadata: {name: hungry, namespace: agents}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: agent, image: 'example.com/agent:1', command: [node, -e, 'setInterval(() => {}, 1e6)']}]
  initContainers:
  - name: flyball
    restartPolicy: Always
    image: example.com/agent:1
    command: [node, -e, 'setTimeout(() => Buffer.alloc(1e9, 1), 500)']
    resources: {limits: {memory: 64Mi}}
---
# What runs as its sidecar speaks to no control plane.
apiVersion: v1
kind: Pod
metadata: {name: unconnected, namespace: agents}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: agent, image: 'example.com/agent:1', command: [node, -e, 'setInterval(() => {}, 1e6)']}]
  initContainers:
  - name: flyball
    restartPolicy: Always
    image: example.com/agent:1
    command: [node, -e, 'setInterval(() => {}, 1e6)']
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
