# One controller of each kind beside the Deployment of agents.yaml. They make no call while a test lasts.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: memory, namespace: agents}
spec:
  selector: {matchLabels: {app: memory}}
  template:
    metadata: {labels: {app: memory}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: agent
        image: example.com/agent:1
        env: [{name: OPENAI_API_KEY, value: key}, {name: AGENT_CALLS_PER_S, value: '0.001'}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: node-watch, namespace: agents}
spec:
  selector: {matchLabels: {app: node-watch}}
  template:
    metadata: {labels: {app: node-watch}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: agent
        image: example.com/agent:1
        env: [{name: OPENAI_API_KEY, value: key}, {name: AGENT_CALLS_PER_S, value: '0.001'}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: nightly, namespace: agents}
spec:
  template:
    metadata: {labels: {app: nightly}}
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
      - name: agent
        image: example.com/agent:1
        env: [{name: OPENAI_API_KEY, value: key}, {name: AGENT_CALLS_PER_S, value: '0.001'}]
