# A session, with all of its subagents, spends 5 dollars and refunds 500 in sum. It has two levels of subagents, and two hours.
# A caller can name a new session, so each limit has a second one on the agent.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: each-session}
spec:
  sessions: {maxSubagentDepth: 2, maxAge: 2h}
  limits:
  - {name: spend, per: [session], unit: USD, budget: {limit: "5.00", period: Total, resetAfterIdle: 24h}}
  - {name: all-spend, per: [agent], unit: USD, budget: {limit: "100.00", period: Day}}
  - {name: refunds, match: {tools: [refund]}, per: [session], unit: ArgumentSum, argument: amount, budget: {limit: 500, period: Total, resetAfterIdle: 24h}}
  - {name: all-refunds, match: {tools: [refund]}, per: [agent], unit: ArgumentSum, argument: amount, budget: {limit: 5k, period: Day}}
