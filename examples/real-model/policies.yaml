# The second run of `make demo-real`: denies delete tools, and allows at most 120 output tokens in total.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: assistant
spec:
  restrictedTools: ["delete_*"]
  limits:
    - name: output
      unit: OutputTokens
      reserve: Strict
      budget: { limit: 120, period: Total }
