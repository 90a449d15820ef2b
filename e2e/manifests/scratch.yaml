# A pod without an owner. It makes no call while a test lasts.
apiVersion: v1
kind: Pod
metadata: {name: scratch, namespace: agents, labels: {app: scratch}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: agent
    image: example.com/agent:1
    env: [{name: OPENAI_API_KEY, value: key}, {name: AGENT_CALLS_PER_S, value: '0.001'}]
