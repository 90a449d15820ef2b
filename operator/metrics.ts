// Every metric of a control replica. `make generate` writes docs/reference/metrics.md from these tables.

import { WRITE_OFF_CAUSES } from '../core/budgets/write-off.ts';
import { NOTICE_METRICS } from '../lib/notices/notice-metrics.ts';
import { TABLE_METRICS } from '../lib/runtime/full-tables.ts';
import { type Instruments, type MetricsTable, PROCESS_METRICS } from '../lib/runtime/instruments.ts';

const CERTIFICATES = [
  'server',
  'ca',
  'etcd-client',
  'etcd-server',
  'etcd-ca',
  'hub-client',
  'hub-ca',
] as const;

export const CONTROL_METRICS = {
  sidecars: {
    name: 'flyball_control_sidecars',
    type: 'gauge',
    unit: '',
    labels: { policies: ['newest', 'older', 'refused'] },
    doc: 'Sidecars that are connected to this replica, by whether they have the newest policies or older ones. `refused`: the sidecar rejected the newest policies',
  },
  shards: {
    name: 'flyball_control_shards',
    type: 'gauge',
    unit: '',
    labels: { state: ['loading', 'serving', 'broken'] },
    doc: 'Shards of shared limits that this replica owns; each of the 64 shards has one owner',
  },
  isPublisher: {
    name: 'flyball_control_publisher',
    type: 'gauge',
    unit: '',
    labels: {},
    doc: '1 on the replica that publishes policies (makes them active for all sidecars), and 0 on the other replicas',
  },
  directory: {
    name: 'flyball_control_directory',
    type: 'gauge',
    unit: '',
    labels: { state: ['unknown', 'in-force', 'publish', 'differs', 'broken'] },
    doc:
      "1 for the current state of this replica's copy of the policies. `in-force`: the copy is active. `publish`: " +
      'it will become active. `differs`: a different copy is active, for example during a rolling update',
  },
  policyRevision: {
    name: 'flyball_control_policy_revision',
    type: 'gauge',
    unit: '',
    labels: {},
    doc: 'Revision of the active policies; 0 before the first publication',
  },
  reports: {
    name: 'flyball_control_reports_total',
    type: 'counter',
    unit: '',
    labels: { outcome: ['taken', 'not-owned'] },
    doc: 'Usage reports that this replica received from sidecars. `not-owned`: the report was about limits that this replica does not own',
  },
  delay: {
    name: 'flyball_control_delay_seconds',
    type: 'gauge',
    unit: 'seconds',
    labels: { observer: ['replica', 'sidecars'] },
    doc:
      "Delay of this replica's replies to sidecars. `replica`: the mean, as measured by the replica. `sidecars`: " +
      'the delay seen by the slowest quarter of its sidecars (at least two). To ignore spikes, each series shows ' +
      'the lowest value of the last three 5 s intervals',
  },
  isOverloaded: {
    name: 'flyball_control_overloaded',
    type: 'gauge',
    unit: '',
    labels: {},
    doc: '1 if `flyball_control_delay_seconds` has reached 0.2 s in the last 30 s, otherwise 0',
  },
  protocolErrors: {
    name: 'flyball_control_protocol_errors_total',
    type: 'counter',
    unit: '',
    labels: {},
    doc: 'Streams closed because a sidecar violated the protocol',
  },
  budgetActs: {
    name: 'flyball_control_budget_acts_total',
    type: 'counter',
    unit: '',
    labels: { act: ['add', 'reset', 'undo'] },
    doc: 'Top-ups, resets and undos that this replica has applied to the budgets that it owns',
  },
  writtenOff: {
    name: 'flyball_control_budget_written_off_total',
    type: 'counter',
    unit: '',
    labels: { policy: 'open', limit: 'open', unit: 'open', cause: WRITE_OFF_CAUSES },
    doc: 'Amounts of budgets that this replica has [written off](../explanation/guarantees.md#write-offs), in the unit of the limit',
  },
  useWrites: {
    name: 'flyball_control_use_writes_total',
    type: 'counter',
    unit: '',
    labels: { outcome: ['saved', 'failed'] },
    doc: 'Attempts to save usage in etcd. If an attempt fails, the calls that were waiting for it are denied',
  },
  lastBackup: {
    name: 'flyball_control_last_backup_timestamp_seconds',
    type: 'gauge',
    unit: 'seconds',
    labels: { outcome: ['saved', 'failed'] },
    doc: 'The Unix time at which a backup was last saved, or a scheduled backup last failed; 0 for never',
  },
  openApprovals: {
    name: 'flyball_control_open_approvals',
    type: 'gauge',
    unit: '',
    labels: {},
    doc: 'Pending approval requests, but deferred ones only after their first day; every replica counts all of them',
  },
  approvalWebhooks: {
    name: 'flyball_control_approval_webhooks_total',
    type: 'counter',
    unit: '',
    labels: { outcome: ['delivered', 'failed'] },
    doc: 'Attempts to send an approval request or a verdict to `--approval-url`',
  },
  ...NOTICE_METRICS,
  ...TABLE_METRICS,
  storeSilence: {
    name: 'flyball_control_store_silence_seconds',
    type: 'gauge',
    unit: 'seconds',
    labels: {},
    doc: 'How long etcd has been unavailable; 0 while it is available',
  },
  storeUsage: {
    name: 'flyball_control_store_used_ratio',
    type: 'gauge',
    unit: '',
    labels: {},
    doc: "The fraction of its storage quota that etcd has used. Requires etcd 3.6 or later, and permission to read etcd's status",
  },
  hubOutage: {
    name: 'flyball_control_hub_outage_seconds',
    type: 'gauge',
    unit: 'seconds',
    labels: {},
    doc: 'How long this replica has been unable to lease budget from the hub (`--hub`). The value stays 0 for the first 10 s of an outage',
  },
  certificateRemaining: {
    name: 'flyball_control_certificate_remaining_seconds',
    type: 'gauge',
    unit: 'seconds',
    labels: { certificate: CERTIFICATES },
    doc: 'Time until each certificate that this replica uses expires; negative after expiry. For a CA bundle, the CA that expires last is used',
  },
  certificateLifetime: {
    name: 'flyball_control_certificate_lifetime_seconds',
    type: 'gauge',
    unit: 'seconds',
    labels: { certificate: CERTIFICATES },
    doc: 'Total validity period of each certificate that this replica uses',
  },
  ...PROCESS_METRICS,
} as const satisfies MetricsTable;

/** An instrument for each row of the table. */
export type ControlMetrics = Instruments<typeof CONTROL_METRICS>;

/** The usage of all sidecars. Prometheus sets `namespace` to that of the replica, so the agent's has another name. */
export const USAGE_METRICS = {
  spend: {
    name: 'flyball_control_spend_micros_total',
    type: 'counter',
    unit: '',
    labels: { agent_namespace: 'open', agent: 'open', upstream: 'open', model: 'open', since: 'open' },
    doc: 'Spend of all sidecars, in millionths of a US dollar',
  },
  tokens: {
    name: 'flyball_control_tokens_total',
    type: 'counter',
    unit: '',
    labels: {
      agent_namespace: 'open',
      agent: 'open',
      upstream: 'open',
      model: 'open',
      direction: ['input', 'cache_read', 'cache_write', 'output'],
      since: 'open',
    },
    doc: 'Tokens of finished calls in all sidecars',
  },
  decisions: {
    name: 'flyball_control_decisions_total',
    type: 'counter',
    unit: '',
    labels: { agent_namespace: 'open', outcome: ['allow', 'hold', 'deny'], since: 'open' },
    doc: 'Decisions of all sidecars; `hold`: the call was allowed after a wait',
  },
} as const satisfies MetricsTable;
