# The policy of `make demo-crowd`. A limit counts calls when they leave, and their target when they arrive: some travel longer than
# others, so a rate of 100 alone would show it more than 100 in some second. What arrives within a second has either left within it
# (at most 80) or was open when it began (at most 20). So the target never sees more than 100, however slow the way is.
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
