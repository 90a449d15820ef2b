# In place of policy.yaml. Only the user ann has a budget, so the agents' own calls do not spend it.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: code-review, namespace: agents}
spec:
  selector: {matchLabels: {app: code-review}}
  limits:
  - name: once
    match: {when: 'call.user == "ann"'}
    unit: Requests
    budget: {limit: 1, period: Total}
    onLimit: {action: Ask}
