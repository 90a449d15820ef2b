# One budget for each scenario: its calls carry its name as that of their agent.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: proof}
spec:
  limits:
  - name: budget
    per: [agent]
    unit: TotalTokens
    budget: {limit: $BUDGET_TOKENS, period: Total}
    reserve: $RESERVE
