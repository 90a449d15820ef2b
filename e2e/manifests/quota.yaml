# A namespace as a platform team hands it out, with agents that fit it as long as they have no sidecars.
apiVersion: v1
kind: Namespace
metadata: {name: agents}
---
apiVersion: v1
kind: LimitRange
metadata: {name: sizes, namespace: agents}
spec:
  limits:
  - type: Container
    default: {cpu: 400m, memory: 200Mi}
    defaultRequest: {cpu: 100m, memory: 100Mi}
    max: {cpu: 500m, memory: 256Mi}
    maxLimitRequestRatio: {cpu: 4, memory: 2}
---
# For two pods, and a third during an update.
apiVersion: v1
kind: ResourceQuota
metadata: {name: compute, namespace: agents}
spec: {hard: {requests.cpu: 300m, requests.memory: 300Mi, limits.cpu: 1200m, limits.memory: 600Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: code-review, namespace: agents}
spec:
  replicas: 2
  selector: {matchLabels: {app: code-review}}
  template:
    metadata: {labels: {app: code-review}}
    spec:
      terminationGracePeriodSeconds: 1
      initContainers:
      # It fails where a sidecar does not listen yet.
      - name: first
        image: example.com/agent:1
        command: [node, -e, 'if (process.env.FLYBALL_URL) for (const port of [15580, 15581]) net.connect(port, "127.0.0.1").end().resume()']
      containers:
      - name: agent
        image: example.com/agent:1
        env:
        - {name: OPENAI_BASE_URL, value: 'http://provider.models.svc/v1'}
        - {name: OPENAI_API_KEY, value: key-under-quota}
---
# Too small for any sidecar.
apiVersion: v1
kind: Namespace
metadata: {name: tight, labels: {flyball.dev/inject: enabled}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: sizes, namespace: tight}
spec: {limits: [{type: Container, max: {cpu: 100m, memory: 100Mi}}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: small, namespace: tight}
spec:
  replicas: 0
  selector: {matchLabels: {app: small}}
  template:
    metadata: {labels: {app: small}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: agent, image: 'example.com/agent:1', command: [node, -e, 'setInterval(() => {}, 1e6)']}]
