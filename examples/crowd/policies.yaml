# The policy of `make demo-crowd`. A limit counts calls when they are sent, but the target counts them when they arrive.
# Network latency varies, so under a rate of 100 alone the target would see more than 100 calls in some second. A call
# that arrives within a second was either sent within that second (at most 80) or in flight when it began (at most 20).
# So the target never sees more than 100, however slow the network is.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: spare-the-model
spec:
  # Without a maxWait, a client that announces a deadline is held for up to a quarter of it.
  limits:
    - name: calls
      unit: Requests
      rates:
        - { limit: 80, window: 1s, strict: true }
    - name: at-once
      unit: Concurrency
      max: 20
