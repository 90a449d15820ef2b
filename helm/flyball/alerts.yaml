# Alerts for the PrometheusRule of the chart, and for any other Prometheus.
groups:
- name: flyball
  rules:
  - alert: FlyballWithoutEtcd
    expr: max(flyball_control_store_silence_seconds) > 30
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: etcd does not answer the control plane of Flyball
      description: Sidecars live on their parts of rates and budgets; calls under strict windows, sessions and concurrency are refused until it answers. Look at the pods of etcd and their volumes.
  - alert: FlyballShardsWithoutOwner
    # Where no replica runs there is no series to sum.
    expr: 64 - (sum(flyball_control_shards{state="serving"}) or vector(0)) > 0
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: '{{ $value }} of 64 parts of the shared limits are served by no replica'
      description: Sidecars live on their parts of rates and budgets; calls under strict windows, sessions and concurrency are refused. Look at the pods of the control plane.
  - alert: FlyballSidecarsWithoutOwner
    expr: count(count by (instance) (flyball_ownerless_limits)) > 0
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: '{{ $value }} sidecars reach no owner of a shared limit'
      description: They stay ready and live on their parts of rates and budgets; failureMode decides about other calls. kubectl flyball doctor says why.
  - alert: FlyballWithoutPublisher
    expr: sum(flyball_control_publisher) < 1
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: No replica publishes policies
      description: Changes of policies wait; what is in force stays in force.
  - alert: FlyballSidecarsBehind
    expr: sum(flyball_control_sidecars{policies=~"older|refused"}) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ $value }} sidecars do not enforce the newest policies'
      description: kubectl get ratelimitpolicies.flyball.dev -A says which policies are concerned.
  - alert: FlyballUseNotSaved
    expr: sum(increase(flyball_control_use_writes_total{outcome="failed"}[5m])) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The use of budgets cannot be saved
      description: Calls under budgets are refused meanwhile. Is etcd full?
  - alert: FlyballEtcdNearlyFull
    expr: etcd_mvcc_db_total_size_in_bytes{pod=~".+-etcd-[0-9]+"} / etcd_server_quota_backend_bytes{pod=~".+-etcd-[0-9]+"} > 0.8
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: 'The etcd {{ $labels.pod }} has used {{ $value | humanizePercentage }} of what it may keep'
      description: Once it is full, policies and budgets cannot be written.
# Low and slow use over all sidecars: docs/runaways.md.
- name: flyball-creep
  interval: 15m
  rules:
  # Of models by agent, in thousands of tokens; of other upstreams by pod, in calls.
  - record: subject:flyball_use:increase1d
    expr: >-
      sum by (upstream, model, namespace, agent) (increase(flyball_tokens_total[1d])) / 1000
      or sum by (upstream, instance) (increase(flyball_calls_total{kind!="LLM"}[1d]))
  - record: target:flyball_use:without_top2
    expr: >-
      sum by (upstream, model) (subject:flyball_use:increase1d)
      - sum by (upstream, model) (topk by (upstream, model) (2, subject:flyball_use:increase1d))
  - alert: FlyballUseCreeps
    # The usual is of the week before last, and needs five days of samples.
    expr: >-
      sum by (upstream, model) (subject:flyball_use:increase1d)
      - sum by (upstream, model) (topk by (upstream, model) (4, subject:flyball_use:increase1d))
      > 1.5 * max_over_time(target:flyball_use:without_top2[7d] offset 7d) + 100
      and count_over_time(target:flyball_use:without_top2[7d] offset 7d) >= 5 * 96
    for: 1h
    labels: {severity: info}
    annotations:
      summary: 'Many callers together use {{ $labels.upstream }} {{ $labels.model }} far more than a week ago'
      description: The 4 heaviest are left out, so no single one explains it. The series subject:flyball_use:increase1d says who uses how much.
