# Each team has an amount, research a higher one for a while, and the company one over all. A call costs about $0.0001.
apiVersion: flyball.dev/v1alpha1
kind: ClusterRateLimitPolicy
metadata: {name: company}
spec:
  limits:
  - name: teams
    per: ["label:team"]
    unit: USD
    reserve: Strict
    budget: {limit: "0.10", period: Month, scope: AllClusters}
    overrides:
    - {key: {"label:team": research}, limit: "0.40", until: "2099-03-01T00:00:00Z"}
  - name: everyone
    unit: USD
    reserve: Strict
    budget: {limit: "0.45", period: Month, scope: AllClusters}
