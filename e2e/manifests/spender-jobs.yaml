# One short-lived agent after another, under the budgets of spenders.yaml. `nodeName` keeps them coming while nodes are
# cordoned.
apiVersion: batch/v1
kind: Job
metadata: {name: short, namespace: bank}
spec:
  completions: 10000
  backoffLimit: 10000
  template:
    spec:
      nodeName: node1
      restartPolicy: Never
      containers:
      - name: agent
        image: example.com/spender:1
        env:
        - {name: ANTHROPIC_BASE_URL, value: 'http://provider.models.svc'}
        - {name: AGENT_CALLS_PER_S, value: '1'}
        - {name: AGENT_SECONDS, value: '3.5'}
