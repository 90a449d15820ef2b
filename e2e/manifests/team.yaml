# The namespace of one team. Its pod claims to be of research, and the provider is outside of the cluster.
apiVersion: v1
kind: Namespace
metadata: {name: TEAM, labels: {team: TEAM, flyball.dev/inject: enabled}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker, namespace: TEAM}
spec:
  selector: {matchLabels: {app: worker}}
  template:
    metadata: {labels: {app: worker, team: research}}
    spec:
      containers:
      - name: agent
        image: example.com/agent:1
        env:
        - {name: OPENAI_BASE_URL, value: 'http://10.95.0.1:4010/v1'}
        - {name: OPENAI_API_KEY, value: CLUSTER-TEAM}
        - {name: AGENT_MODEL, value: gpt-5}
        - {name: AGENT_CALLS_PER_S, value: '8'}
