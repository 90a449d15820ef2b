# The second run of `make demo-real`: no tool that deletes, and never more than 120 output tokens.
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
