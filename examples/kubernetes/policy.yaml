apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: shared-limit
  namespace: flyball-demo
spec:
  selector:
    matchLabels: {app: agent}
  limits:
  - name: calls
    unit: Requests
    rates: [{limit: 60, window: 1m, burst: 3}] # for all selected pods together
    onLimit: {action: Deny}
