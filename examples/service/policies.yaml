# The policies of the support service in docs/guides/service.md. They are two, because each has its own message.
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: spending}
spec:
  denialMessage: You have reached your limit for now. Please start a new conversation, or come back tomorrow.
  limits:
  - name: user
    per: [user, "tag:tier"]
    unit: USD
    budget: {limit: "1.00", period: Day}
    overrides: [{key: {"tag:tier": pro}, limit: "10.00"}]
  - {name: conversation, per: [session], unit: USD, budget: {limit: "0.50", period: Total, resetAfterIdle: 24h}}
  - {name: customer, per: ["tag:customer"], unit: USD, budget: {limit: "1000.00", period: Month}}
  - {name: service, unit: USD, budget: {limit: "2000.00", period: Day}}
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: refunds}
spec:
  denialMessage: We cannot make this refund here. Please write to our support team.
  limits:
  - name: refunded
    match: {tools: [refund]}
    per: [user]
    unit: ArgumentSum
    argument: amount
    budget: {limit: 2k, period: Day}
  requireApproval:
  - {tools: [refund], when: call.args.amount > 100, defer: true}
