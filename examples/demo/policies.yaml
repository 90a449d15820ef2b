# The policies of `make demo`: one limit that all three agents share, and one for each agent.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: team
spec:
  limits:
    # Shared by all agents. A call that does not fit waits up to eight seconds inside the sidecar; its SDK sees no
    # error.
    - name: tokens
      unit: TotalTokens
      rates:
        - { limit: 30k, window: 1m, burst: 3k }
      onLimit: { action: Hold, maxWait: 8s }
    # Caps spending in dollars, whatever the agents do.
    - name: dollars
      match: { kinds: [LLM] }
      unit: USD
      rates:
        - { limit: "0.50", window: 1m }
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: agents
spec:
  limits:
    # A separate limit for each agent. An agent in a loop is denied immediately, with the time at which to retry.
    - name: calls
      per: [agent]
      unit: Requests
      rates:
        - { limit: 30, window: 1m, burst: 12 }
      onLimit: { action: Deny }
    - name: at-once
      per: [agent]
      unit: Concurrency
      max: 2
