apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: soak}
spec:
  anomaly: {action: Alert}
  limits:
    # Every call passes these.
    - {name: calls, per: [agent], unit: Requests, rates: [{limit: 100M, window: 1m}]}
    - {name: tokens, per: [agent], unit: TotalTokens, rates: [{limit: 100G, window: 1m}]}
    - {name: user-tokens, per: [user], unit: TotalTokens, rates: [{limit: 1G, window: 1m}]}
    - {name: at-once, per: [agent], unit: Concurrency, max: 1000}
    - {name: session-at-once, per: [session], unit: Concurrency, max: 1000}
    # A kind of call meets one of these by its model.
    - {name: forbidden, match: {models: [forbidden]}, unit: Requests, rates: [{limit: 0, window: 1h}]}
    - {name: queue, match: {models: [gpt-4o]}, unit: Concurrency, max: 1, onLimit: {maxWait: 60s}}
    - {name: short-hold, match: {models: [short-hold]}, unit: Concurrency, max: 1, onLimit: {maxWait: 5ms}}
    - {name: long-hold, match: {models: [long-hold]}, unit: Concurrency, max: 1, onLimit: {maxWait: 60s}}
    - {name: endless, match: {models: [endless]}, per: [user], unit: OutputTokens, budget: {limit: 500, period: Day}}
