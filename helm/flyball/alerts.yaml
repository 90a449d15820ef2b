# Alerts for the chart's PrometheusRule, or for any other Prometheus. The chart replaces docs/help/runbook.md with
# notices.runbookUrl. A hub's series have the label control_plane="hub". A hub release gets a copy of each rule that
# excludes those series, with that matcher inverted.
groups:
- name: flyball
  rules:
  - alert: FlyballWithoutEtcd
    expr: max(flyball_control_store_silence_seconds{control_plane!="hub"}) > 30
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The Flyball control plane cannot reach etcd
      description: Sidecars use their fallback allowances for rates, and their shares of budgets and concurrency limits. Calls under strict windows and sessions are denied until etcd recovers. Check the etcd pods and their volumes.
      runbook_url: docs/help/runbook.md#flyballwithoutetcd
  - alert: FlyballShardsWithoutOwner
    # If no replica runs, there is no series to sum.
    expr: 64 - (sum(flyball_control_shards{state="serving",control_plane!="hub"}) or vector(0)) > 0
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: '{{ $value }} of the 64 shared limit shards have no owner'
      description: Sidecars use their fallback allowances for rates, and their shares of budgets and concurrency limits. Calls under strict windows and sessions are denied. Check the control plane pods.
      runbook_url: docs/help/runbook.md#flyballshardswithoutowner
  - alert: FlyballSidecarsWithoutOwner
    expr: count(count by (instance) (flyball_ownerless_limits)) > 0
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: '{{ $value }} sidecars cannot reach the owner of a shared limit'
      description: The sidecars stay ready, and use their fallback allowances for rates and their shares of budgets. Other calls are allowed or denied according to failureMode. Run kubectl flyball doctor for the cause.
      runbook_url: docs/help/runbook.md#flyballsidecarswithoutowner
  - alert: FlyballOverloaded
    # Scrapes of an overloaded replica may time out, and a gap would restart `for`.
    expr: sum(last_over_time(flyball_control_overloaded{control_plane!="hub"}[2m])) > 0
    for: 3m
    labels: {severity: warning}
    annotations:
      summary: '{{ $value }} replicas of the Flyball control plane are overloaded'
      description: Limits are still enforced, but calls under shared limits may wait or be denied. Give the replicas more CPU. Run kubectl flyball doctor to see the pod and the fix.
      runbook_url: docs/help/runbook.md#flyballoverloaded
  - alert: FlyballAgentsDenied
    # A takeover ends within the window, so it does not fire the alert.
    expr: sum by (namespace) (rate(flyball_decisions_total{outcome="deny",class="UNAVAILABLE"}[2m])) > 0
    for: 3m
    labels: {severity: critical}
    annotations:
      summary: 'Calls from agents in {{ $labels.namespace }} are being denied because their limits cannot be checked'
      description: No limit was exceeded. Either a shared limit has no owner, a sidecar has no policies, or usage cannot be saved. Run kubectl flyball doctor to see which.
      runbook_url: docs/help/runbook.md#flyballagentsdenied
  - alert: FlyballHubUnreachable
    # No `for`: the metric is already a duration, and the chunk leased for a new key may last only a minute.
    expr: max(flyball_control_hub_outage_seconds) > 30
    labels: {severity: critical}
    annotations:
      summary: This cluster cannot lease budgets from its hub
      description: Calls under budgets with scope AllClusters are denied once the cluster has spent its leased chunk, which is at most an hour of its usage. Run kubectl flyball doctor for the cause.
      runbook_url: docs/help/runbook.md#flyballhubunreachable
  - alert: FlyballCertificateExpiring
    # Flyball and cert-manager renew a certificate when a third of its lifetime is left.
    expr: >-
      min by (certificate) (
      flyball_control_certificate_remaining_seconds{control_plane!="hub"}
      < clamp_max(flyball_control_certificate_lifetime_seconds / 4, 30 * 86400))
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: 'The Flyball certificate {{ $labels.certificate }} expires in {{ $value | humanizeDuration }}'
      description: The certificate has not been renewed. Once it expires, new connections that depend on it will fail.
      runbook_url: docs/help/runbook.md#flyballcertificateexpiring
  - alert: FlyballPolicyNotEnforced
    expr: max by (policy, reason) (flyball_operator_unready_policies) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: 'The policy {{ $labels.policy }} is not enforced: {{ $labels.reason }}'
      description: Agents may run without its limits. Run kubectl describe on the policy to see the pods and the fix.
      runbook_url: docs/help/runbook.md#flyballpolicynotenforced
  - alert: FlyballCallsPastSidecar
    # A sidecar reports a direct connection for ten minutes, so one connection is enough.
    expr: count by (namespace, upstream) (flyball_past_sidecar{certainty="sure"} > 0)
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: '{{ $value }} pods in {{ $labels.namespace }} bypass their sidecar to call {{ $labels.upstream }}'
      description: These calls do not count against any limit or budget. Run kubectl flyball doctor to see the pods and the fix.
      runbook_url: docs/help/runbook.md#flyballcallspastsidecar
  - alert: FlyballGatewayKeyRejected
    # The series appears with the first rejection, which `increase` alone would miss.
    expr: |
      sum by (namespace, upstream) (
        increase(flyball_upstream_failures_total{reason="key_rejected"}[5m]) > 0
        or flyball_upstream_failures_total{reason="key_rejected"} unless flyball_upstream_failures_total offset 5m
      ) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: '{{ $labels.upstream }} rejects the API key of the gateway in {{ $labels.namespace }}'
      description: Calls that use this key fail. Replace the key in its Secret; no restart is needed.
      runbook_url: docs/help/runbook.md#flyballgatewaykeyrejected
  - alert: FlyballTableFull
    # The series appears when the table is first full, which `increase` alone would miss.
    expr: |
      sum by (namespace, table) (
        increase(flyball_table_full_total[30m]) > 0
        or flyball_table_full_total unless last_over_time(flyball_table_full_total[1h] offset 30m)
      ) > 0
    labels: {severity: warning}
    annotations:
      summary: 'Flyball in {{ $labels.namespace }} has no room for more {{ $labels.table }}'
      description: The table, or one user's share of it, is full. Existing entries still work, but calls or commands that need a new one may fail. The runbook says how to make room.
      runbook_url: docs/help/runbook.md#flyballtablefull
  - alert: FlyballBudgetNearlySpent
    expr: max by (policy, limit) (flyball_budget_used_ratio) >= 0.9
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: '{{ $value | humanizePercentage }} of the budget {{ $labels.policy }}/{{ $labels.limit }} is spent'
      description: The value is for the key with the highest usage. Calls for that key are denied once its budget is exhausted. Run kubectl flyball top to see the key.
      runbook_url: docs/help/runbook.md#flyballbudgetnearlyspent
  - alert: FlyballApprovalsOpen
    # Every replica counts all requests.
    expr: max(flyball_control_open_approvals{control_plane!="hub"}) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ $value }} approval requests have no verdict'
      description: Their calls wait, or are denied until a person approves them. Run kubectl flyball approvals to see the requests, and whether a call is still waiting.
      runbook_url: docs/help/runbook.md#flyballapprovalsopen
  - alert: FlyballWebhookFailing
    # Retries are up to five minutes apart. A dropped notice is not retried, so one drop fires the alert.
    expr: >-
      sum by (receiver) (increase(flyball_notices_total{outcome="failed"}[10m])) > 0
      or sum by (receiver) (increase(flyball_notices_total{outcome="dropped"}[30m])) > 0
      or label_replace(sum(increase(flyball_control_approval_webhooks_total{outcome="failed"}[10m])), "receiver", "approvals", "", "") > 0
      or label_replace(sum(increase(flyball_task_webhooks_total{outcome="failed"}[10m])), "receiver", "tasks", "", "") > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: 'Flyball cannot deliver messages to the receiver for {{ $labels.receiver }}'
      description: Limits are still enforced, but notifications may be lost. The "failed to deliver" log lines show the host and the status.
      runbook_url: docs/help/runbook.md#flyballwebhookfailing
  - alert: FlyballAdmissionFailing
    # Only the API server can count requests that never reach the webhook. A series first appears with its first
    # failure, which increase() misses.
    expr: >-
      sum(increase(apiserver_admission_webhook_fail_open_count{name=~".+[.]flyball[.]dev"}[10m])) > 0
      or sum(increase(apiserver_admission_webhook_rejection_count{name=~".+[.]flyball[.]dev",error_type="calling_webhook_error"}[10m])) > 0
      or sum(increase(controller_runtime_webhook_requests_total{webhook=~"/pods|/policies",code=~"429|5.."}[10m])) > 0
      or sum(apiserver_admission_webhook_fail_open_count{name=~".+[.]flyball[.]dev"} unless last_over_time(apiserver_admission_webhook_fail_open_count[1h] offset 10m)) > 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: The Flyball admission webhook is failing
      description: New pods that ask for a sidecar are not created, or start without one if failurePolicy is Ignore. Run kubectl flyball doctor for the cause and the pods to restart.
      runbook_url: docs/help/runbook.md#flyballadmissionfailing
  - alert: FlyballSidecarsNotScraped
    expr: max(flyball_control_sidecars) > 0 and absent(flyball_control_replicas)
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Sidecars are running, but Prometheus is not scraping any of them
      description: Limits are still enforced, but the alerts on denied agents and on sidecars without an owner cannot fire. Check the PodMonitor, and the network policies for port 15582.
      runbook_url: docs/help/runbook.md#flyballsidecarsnotscraped
  - alert: FlyballWithoutPublisher
    expr: (sum(flyball_control_publisher{control_plane!="hub"}) or vector(0)) < 1
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: No replica is publishing policies
      description: Changes to policies do not take effect. Active policies stay active. Check the control plane and etcd pods.
      runbook_url: docs/help/runbook.md#flyballwithoutpublisher
  - alert: FlyballSidecarsBehind
    # Every replica counts every sidecar.
    expr: max(sum without (policies) (flyball_control_sidecars{policies=~"older|refused"})) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ $value }} sidecars are not enforcing the latest policies'
      description: Run kubectl get ratelimitpolicies.flyball.dev -A to see the affected policies.
      runbook_url: docs/help/runbook.md#flyballsidecarsbehind
  - alert: FlyballUseNotSaved
    expr: sum(increase(flyball_control_use_writes_total{outcome="failed",control_plane!="hub"}[5m])) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Flyball cannot save budget usage
      description: Calls that count against a budget are denied until usage can be saved. Check whether etcd is full.
      runbook_url: docs/help/runbook.md#flyballusenotsaved
  - alert: FlyballEtcdNearlyFull
    # The replicas' metric covers an etcd that is not scraped.
    expr: >-
      etcd_mvcc_db_total_size_in_bytes{pod=~".+-etcd-[0-9]+",control_plane!="hub"} / etcd_server_quota_backend_bytes{pod=~".+-etcd-[0-9]+"} > 0.8
      or on () max(flyball_control_store_used_ratio{control_plane!="hub"}) > 0.8
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: '{{ with $labels.pod }}The etcd member {{ . }}{{ else }}etcd{{ end }} has used {{ $value | humanizePercentage }} of its storage quota'
      description: Once etcd is full, policies and budgets cannot be written.
      runbook_url: docs/help/runbook.md#flyballetcdnearlyfull
  - alert: FlyballBackupFailed
    # The Job retries twice before this fires.
    expr: >-
      max(flyball_control_last_backup_timestamp_seconds{outcome="failed",control_plane!="hub"})
      > max(flyball_control_last_backup_timestamp_seconds{outcome="saved",control_plane!="hub"})
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The last scheduled backup of Flyball failed
      description: The earlier backups are kept. The log of the backup Job shows the cause.
      runbook_url: docs/help/runbook.md#flyballbackupfailed
  - alert: FlyballBackupMissing
    # The time is 0 if there has never been a backup. The chart fits the number of hours to backup.schedule.
    expr: time() - max(flyball_control_last_backup_timestamp_seconds{outcome="saved",control_plane!="hub"}) > 26 * 3600
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: Flyball has no recent backup
      description: If etcd loses its data, budgets forget their usage and gateways forget who owns which file. Schedule backups, or check the backup Jobs.
      runbook_url: docs/help/runbook.md#flyballbackupmissing
# Slow growth of usage across all sidecars: docs/guides/detect-loops.md.
- name: flyball-creep
  interval: 15m
  rules:
  # Models: thousands of tokens by agent, which every replica counts for all pods. Other upstreams: calls by pod.
  - record: subject:flyball_use:increase1d
    expr: >-
      sum by (upstream, model, namespace, agent) (label_replace(
      max by (agent_namespace, agent, upstream, model, direction, since) (max_over_time(flyball_control_tokens_total[1d]))
      - min by (agent_namespace, agent, upstream, model, direction, since) (min_over_time(flyball_control_tokens_total[1d])),
      "namespace", "$1", "agent_namespace", "(.*)")) / 1000
      or sum by (upstream, instance) (increase(flyball_calls_total{kind!="LLM"}[1d]))
  - record: target:flyball_use:without_top2
    expr: >-
      sum by (upstream, model) (subject:flyball_use:increase1d)
      - sum by (upstream, model) (topk by (upstream, model) (2, subject:flyball_use:increase1d))
  - alert: FlyballUseCreeps
    # The baseline is the week before last, and needs five days of samples.
    expr: >-
      sum by (upstream, model) (subject:flyball_use:increase1d)
      - sum by (upstream, model) (topk by (upstream, model) (4, subject:flyball_use:increase1d))
      > 1.5 * max_over_time(target:flyball_use:without_top2[7d] offset 7d) + 100
      and count_over_time(target:flyball_use:without_top2[7d] offset 7d) >= 5 * 96
    for: 1h
    labels: {severity: info}
    annotations:
      summary: 'Combined usage of {{ $labels.upstream }} {{ $labels.model }} by many callers is far higher than a week ago'
      description: The 4 heaviest callers are excluded, so no single caller explains the growth. The series subject:flyball_use:increase1d shows the usage of each caller.
      runbook_url: docs/help/runbook.md#flyballusecreeps
