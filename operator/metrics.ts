// Every metric of a control replica. `make generate` writes docs/reference/metrics.md from these tables.

import { WRITE_OFF_CAUSES } from '../core/budgets/write-off.ts';
import { NOTICE_METRICS } from '../lib/notices/notice-metrics.ts';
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
    doc: 'Sidecars that are connected to this replica, by the revision of their policies; `refused`: the sidecar rejected the newest policies',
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
    doc: '1 on the replica that publishes policies, 0 on the others',
  },
  directory: {
    name: 'flyball_control_directory',
    type: 'gauge',
    unit: '',
    labels: { state: ['unknown', 'in-force', 'publish', 'differs', 'broken'] },
    doc: "1 for the current state of this replica's policies. `in-force`: they are active. `publish`: they will be published. `differs`: they conflict with the active ones",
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
    doc: 'Reports received from sidecars; `not-owned`: the report was for another replica',
  },
  delay: {
    name: 'flyball_control_delay_seconds',
    type: 'gauge',
    unit: 'seconds',
    labels: { observer: ['replica', 'sidecars'] },
    doc: 'How far this replica has lagged throughout the last 15 s. `replica`: the mean wait in its queue and event loop. `sidecars`: the reply delay that at least a quarter of its sidecars (two or more) report',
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
    doc: 'Writes of usage to etcd; calls that are waiting for a write are denied if it fails',
  },
  openApprovals: {
    name: 'flyball_control_open_approvals',
    type: 'gauge',
    unit: '',
    labels: {},
    doc: 'Pending approval requests; every replica counts all of them',
  },
  approvalWebhooks: {
    name: 'flyball_control_approval_webhooks_total',
    type: 'counter',
    unit: '',
    labels: { outcome: ['delivered', 'failed'] },
    doc: 'Attempts to send an approval request to `--approval-url`',
  },
  ...NOTICE_METRICS,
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
    doc: 'How long requests for budget from the hub (`--hub`) have been failing; 0 until they have failed for 10 s',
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
