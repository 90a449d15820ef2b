# The policies of `make demo-governor`. Both agents share the limits of the first policy.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: shared
spec:
  limits:
    # A healthy database serves 100 queries a second. Flyball detects automatically when it is degraded.
    - name: queries
      match: { upstreams: [database] }
      unit: Requests
      rates:
        - { limit: 90, window: 1s, burst: 45 }
      onLimit: { action: Hold, maxWait: 500ms }
    - name: model
      match: { kinds: [LLM] }
      unit: Requests
      rates:
        - { limit: 20, window: 1s }
      onLimit: { action: Hold, maxWait: 500ms }
  adaptive:
    targets:
      - { upstreams: [database], latency: { objective: 400ms } }
  anomaly: { action: Throttle }
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: fraud-first
spec:
  selector: { matchLabels: { app: fraud-detection } }
  priority: Critical
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: memes-last
spec:
  selector: { matchLabels: { app: meme-generator } }
  priority: Background
