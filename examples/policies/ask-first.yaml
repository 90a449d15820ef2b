# A person is asked when an agent has spent its 25 dollars of the day, and before each payment above 100. The call waits meanwhile.
# In a second terminal: `flyball approvals`, then `flyball approve ID` or `flyball deny ID`.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: ask-first}
spec:
  limits:
  - {name: day, per: [agent], unit: USD, budget: {limit: "25.00", period: Day}, onLimit: {action: Ask}}
  requireApproval:
  - {tools: [make_payment], when: 'call.args.amount > 100'}
