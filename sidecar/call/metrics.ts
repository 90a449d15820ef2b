// Defines all metrics of the sidecar in one table. `make generate` writes docs/reference/metrics.md from it. In metric
// labels, a policy appears as `namespace/name` and a cluster policy as `/name`. Model names appear without their
// platform, owner or date.

import { TROUBLES } from '../../core/adaptive/pace.ts';
import { CALL_KINDS } from '../../core/call/call.ts';
import { CAPACITY_REASONS } from '../../core/denial/capacity.ts';
import { DENY_CLASSES, type Reason } from '../../core/denial/denial.ts';
import { TRUSTS } from '../../core/key/key.ts';
import { RUNAWAY_ACTS, RUNAWAY_RULES } from '../../core/runaways/runaway-rules.ts';
import { FINAL_STATES, TASK_WRITES } from '../../core/tasks/task.ts';
import { NOTICE_METRICS } from '../../lib/notices/notice-metrics.ts';
import { TABLE_METRICS } from '../../lib/runtime/full-tables.ts';
import {
  createInstruments,
  type Instruments,
  type MetricsTable,
  PROCESS_METRICS,
} from '../../lib/runtime/instruments.ts';
import type { Telemetry } from '../../lib/runtime/telemetry.ts';
import { AUTH_FAILURES, DECISION_OUTCOMES, RESERVE_OUTCOMES, SETTLE_OUTCOMES } from './outcomes.ts';

/** `none`: no response was sent, because the caller had disconnected. */
const STATUS_CLASSES = ['2xx', '3xx', '4xx', '5xx', 'none'] as const;

/** Denial reasons that are caused by the request itself, not by a limit. */
export const BAD_INPUT_REASONS = [
  'MALFORMED_REQUEST',
  'UPGRADE_NOT_FORWARDED',
  'UNKNOWN_ROUTE',
  'BODY_TOO_LARGE',
  'IDENTITY_INVALID',
] as const satisfies readonly Reason[];

export const METRICS = {
  decisions: {
    name: 'flyball_decisions_total',
    type: 'counter',
    unit: '',
    labels: {
      policy: 'open',
      limit: 'open',
      outcome: DECISION_OUTCOMES,
      class: [...DENY_CLASSES, 'none'],
    },
    doc: 'Decisions about calls. `policy` and `limit` name the limit that caused the decision, and are `none` if no limit did. `shadow`: the call would have been denied if the policy were enforced. `aborted`: the caller disconnected while the call was held',
  },
  calls: {
    name: 'flyball_calls_total',
    type: 'counter',
    unit: '',
    labels: { upstream: 'open', kind: CALL_KINDS, outcome: SETTLE_OUTCOMES, status: STATUS_CLASSES },
    doc: 'Finished calls, by outcome and by the status class returned to the caller',
  },
  tokens: {
    name: 'flyball_tokens_total',
    type: 'counter',
    unit: '',
    labels: {
      agent: 'open',
      upstream: 'open',
      model: 'open',
      direction: ['input', 'cache_read', 'cache_write', 'output'],
    },
    doc: 'Tokens of settled calls, as reported by the provider, or estimated if it reported none',
  },
  spend: {
    name: 'flyball_spend_micros_total',
    type: 'counter',
    unit: '',
    labels: { agent: 'open', upstream: 'open', model: 'open' },
    doc: 'Spend of settled calls in millionths of a US dollar',
  },
  guessedSpend: {
    name: 'flyball_guessed_micros_total',
    type: 'counter',
    unit: '',
    labels: { agent: 'open', upstream: 'open', model: 'open' },
    doc: 'Spend whose price is a guess, because the model or its service tier has no known price',
  },
  modelChanges: {
    name: 'flyball_model_changes_total',
    type: 'counter',
    unit: '',
    labels: { policy: 'open', limit: 'open', from: 'open', to: 'open', mode: ['Enforce', 'Shadow'] },
    doc: 'Allowed calls that `cheaperModels` switched to another model, or would have switched in Shadow mode',
  },
  budgetOverruns: {
    name: 'flyball_budget_overruns_total',
    type: 'counter',
    unit: '',
    labels: { agent: 'open', upstream: 'open' },
    doc: 'Running calls that were ended, because they had passed their maximum cost while a budget was used up',
  },
  cutAnswers: {
    name: 'flyball_cut_answers_total',
    type: 'counter',
    unit: '',
    labels: { agent: 'open', upstream: 'open' },
    doc: 'Responses that were truncated because a limit with `reserve: Strict` capped their output',
  },
  warnings: {
    name: 'flyball_limit_warnings_total',
    type: 'counter',
    unit: '',
    labels: { policy: 'open', limit: 'open', band: 'open' },
    doc:
      'Times that the usage of a bucket reached a `warnAt` threshold. `band` is that threshold, in percent. A ' +
      'bucket is counted again only after its usage has fallen below the threshold',
  },
  adaptiveLimit: {
    name: 'flyball_adaptive_limit_ratio',
    type: 'gauge',
    unit: '',
    labels: { policy: 'open', limit: 'open', upstream: 'open', mode: ['Enforce', 'Shadow'] },
    doc:
      'Current size of an adaptive limit, as a fraction of its configured size. The limit shrinks while its ' +
      'upstream is overloaded. At 0, calls are paused. If models, tools or callers are reduced separately, this is ' +
      'the smallest of their fractions',
  },
  adaptations: {
    name: 'flyball_adaptations_total',
    type: 'counter',
    unit: '',
    labels: { policy: 'open', limit: 'open', upstream: 'open', cause: [...TROUBLES, 'paused'] },
    doc:
      'Times that an adaptive limit was reduced, including reductions that Shadow mode only reports. A cause is ' +
      'counted again only after the limit has returned to its configured size',
  },
  estimateError: {
    name: 'flyball_estimate_error_ratio',
    type: 'histogram',
    unit: '',
    labels: { direction: ['input', 'output'], text: ['prose', 'code', 'non_ascii', 'unseen'] },
    buckets: [0.01, 0.02, 0.05, 0.1, 0.15, 0.2, 0.3, 0.5, 1, 2, 5, 10],
    doc: 'Relative error of token estimates, compared with the tokens that the provider reported. `text` is the kind of text that makes up most of the prompt, or `unseen` if the sidecar could not see all of the input',
  },
  addedLatency: {
    name: 'flyball_added_latency_seconds',
    type: 'histogram',
    unit: 'seconds',
    labels: { kind: CALL_KINDS },
    buckets: [0.000_05, 0.000_1, 0.000_2, 0.000_5, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25],
    doc: 'Time from parsing a request to dispatching it, excluding the time it was held',
  },
  holdTime: {
    name: 'flyball_hold_seconds',
    type: 'histogram',
    unit: 'seconds',
    labels: { outcome: ['admitted', 'refused', 'aborted'] },
    buckets: [0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2, 5, 10, 30, 60],
    doc: 'Time that calls were held, by how the hold ended. `admitted`: allowed. `refused`: denied. `aborted`: the caller disconnected',
  },
  openReservations: {
    name: 'flyball_open_reservations',
    type: 'gauge',
    unit: '',
    labels: {},
    doc: 'Allowed calls that are not settled yet',
  },
  concurrencyInUse: {
    name: 'flyball_concurrency_in_use',
    type: 'gauge',
    unit: '',
    labels: { policy: 'open', limit: 'open' },
    doc: 'Slots in use for each concurrency limit, summed over all its keys',
  },
  buckets: {
    name: 'flyball_buckets',
    type: 'gauge',
    unit: '',
    labels: { trust: TRUSTS },
    doc: 'Buckets in memory, one for each limit and key. `claimed`: the key contains a name that an unverified client chose, such as a user name or session id. `trusted`: all other buckets',
  },
  overflowBuckets: {
    name: 'flyball_overflow_buckets',
    type: 'gauge',
    unit: '',
    labels: { trust: TRUSTS },
    doc: 'Buckets that several keys share, because the maximum number of buckets has been reached. `trusted`: the keys belong to verified users. `claimed`: unverified clients chose the keys',
  },
  useWriteFailures: {
    name: 'flyball_state_write_failures_total',
    type: 'counter',
    unit: '',
    labels: {},
    doc: 'Failed writes of usage to the state folder. While writes fail, calls under a budget, a slow rate or an always-on limit are denied',
  },
  budgetActs: {
    name: 'flyball_budget_acts_total',
    type: 'counter',
    unit: '',
    labels: { act: ['add', 'reset', 'undo'] },
    doc: 'Top-ups, resets and undos that this process has applied to its budgets',
  },
  stops: {
    name: 'flyball_stops',
    type: 'gauge',
    unit: '',
    labels: {},
    doc: "Active stops that can apply to this sidecar's calls",
  },
  approvalRequests: {
    name: 'flyball_approval_requests_total',
    type: 'counter',
    unit: '',
    labels: { policy: 'open' },
    doc: "Approval requests that this sidecar's calls have waited for",
  },
  parkedCalls: {
    name: 'flyball_approval_waiting_calls',
    type: 'gauge',
    unit: '',
    labels: {},
    doc: 'Calls that are waiting for a verdict on an approval request',
  },
  runawayCalls: {
    name: 'flyball_runaway_calls_total',
    type: 'counter',
    unit: '',
    labels: {
      policy: 'open',
      action: ['Alert', 'Throttle', 'Quarantine'],
      rule: RUNAWAY_RULES,
      act: RUNAWAY_ACTS,
    },
    doc:
      'Calls that matched a runaway rule. `action` comes from the policy, and `act` is what happened to the call. ' +
      'Under `Alert`, which only reports, `act` is what would have happened under `Throttle`',
  },
  cacheLoss: {
    name: 'flyball_cache_lost_micros_total',
    type: 'counter',
    unit: '',
    labels: { agent: 'open', upstream: 'open' },
    doc: 'Millionths of a dollar lost to [repeated misses of the prompt cache](../guides/usage-and-web-ui.md#the-prompt-cache)',
  },
  priorityWeight: {
    name: 'flyball_priority_weight',
    type: 'gauge',
    unit: '',
    labels: { limits: ['namespace', 'cluster'] },
    doc:
      "This sidecar's priority when it competes with other sidecars for a shared limit: 1 is Background, 4 is " +
      'Normal and 16 is Critical. The priority can differ between namespace limits and cluster-wide limits',
  },
  heldCalls: {
    name: 'flyball_held_calls',
    type: 'gauge',
    unit: '',
    labels: {},
    doc:
      'Calls that this sidecar is holding because of a runaway rule or a locally counted limit. Calls that ' +
      'wait at the control plane for a shared limit are not included',
  },
  controlReplicas: {
    name: 'flyball_control_replicas',
    type: 'gauge',
    unit: '',
    labels: { state: ['connected', 'lost', 'foreign'] },
    doc: 'Control plane replicas, by the state of their connection. `foreign`: the replica belongs to another control plane, and is ignored',
  },
  ownerlessLimits: {
    name: 'flyball_ownerless_limits',
    type: 'gauge',
    unit: '',
    labels: { policy: 'open', limit: 'open', calls: ['refused', 'unshared', 'part'] },
    doc:
      'Has the value 1 for each shared limit whose owner is unavailable. `refused`: this sidecar denies calls meanwhile. ' +
      '`unshared`: it enforces the limit alone (`failureMode: Open`). `part`: it uses its fallback allowance',
  },
  ownerClient: {
    name: 'flyball_shared_ask_seconds',
    type: 'histogram',
    unit: 'seconds',
    labels: { outcome: RESERVE_OUTCOMES },
    buckets: [0.000_5, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 2, 10, 60],
    doc: 'Time that a call waited for the owners of its shared limits, including holds. `refused`: an owner denied the call. `alone`: no owner was available, so this sidecar decided (`failureMode: Open`). `unavailable`: no owner was available, and the call was denied. `abandoned`: the caller disconnected',
  },
  openTasks: {
    name: 'flyball_open_tasks',
    type: 'gauge',
    unit: '',
    labels: {},
    doc: 'Background calls ([tasks](api.md#tasks)) whose final state this sidecar has not stored yet',
  },
  tasksEnded: {
    name: 'flyball_tasks_ended_total',
    type: 'counter',
    unit: '',
    labels: { state: FINAL_STATES },
    doc: 'Tasks whose final state this sidecar has stored',
  },
  taskWrites: {
    name: 'flyball_task_writes_total',
    type: 'counter',
    unit: '',
    labels: { write: TASK_WRITES, outcome: ['written', 'conflict', 'failed'] },
    doc: 'Writes to the task store. `conflict`: another write came first. `failed`: the store is full or unavailable',
  },
  ...NOTICE_METRICS,
  ...TABLE_METRICS,
  taskWebhooks: {
    name: 'flyball_task_webhooks_total',
    type: 'counter',
    unit: '',
    labels: { outcome: ['delivered', 'failed'] },
    doc: 'Attempts to deliver a task completion webhook',
  },
  upstreamFailures: {
    name: 'flyball_upstream_failures_total',
    type: 'counter',
    unit: '',
    labels: { upstream: 'open', reason: ['unreachable', 'timeout', 'broken', 'key_rejected'] },
    doc: 'Calls whose upstream was unreachable, timed out, sent an incomplete response, or rejected the API key of the gateway',
  },
  pastSidecar: {
    name: 'flyball_past_sidecar',
    type: 'gauge',
    unit: '',
    labels: { upstream: 'open', certainty: ['sure', 'hint'] },
    doc: 'In a pod, 1 for each upstream that the pod [connected to without the sidecar](../kubernetes/security.md#bypass-detection) in the last ten minutes. `hint` means that the bypass is uncertain, because another site may have the same IP address as the upstream',
  },
  podSocketsVisible: {
    name: 'flyball_pod_sockets_visible',
    type: 'gauge',
    unit: '',
    labels: {},
    doc: "In a pod, 1 while the sidecar can see the pod's connections. At 0 it cannot detect calls that bypass it",
  },
  badInput: {
    name: 'flyball_bad_input_total',
    type: 'counter',
    unit: '',
    labels: { reason: BAD_INPUT_REASONS },
    doc: 'Requests that were rejected because the sidecar could not parse them, or could not check them against policies',
  },
  capacityDenials: {
    name: 'flyball_capacity_denials_total',
    type: 'counter',
    unit: '',
    labels: { reason: CAPACITY_REASONS },
    doc: 'Requests that were denied at an [internal bound](errors.md#when-flyball-is-at-capacity), or because tasks or approvals were unavailable',
  },
  gatewayAuthFailures: {
    name: 'flyball_gateway_auth_failures_total',
    type: 'counter',
    unit: '',
    labels: { reason: AUTH_FAILURES },
    doc: 'Requests that a [gateway](../guides/gateway-linux.md) rejected because of their token or client certificate',
  },
  policyRevision: {
    name: 'flyball_policy_revision',
    type: 'gauge',
    unit: '',
    labels: { policy: 'open' },
    doc: 'Revision of each active policy',
  },
  policyLoadFailures: {
    name: 'flyball_policy_load_failures_total',
    type: 'counter',
    unit: '',
    labels: {},
    doc: 'Policy changes that were rejected as invalid. The last valid revision stays active',
  },
  spansDropped: {
    name: 'flyball_spans_dropped_total',
    type: 'counter',
    unit: '',
    labels: { cause: ['queue_full', 'export_failed'] },
    doc: 'Spans that were dropped because the OpenTelemetry collector was too slow, was unavailable, or rejected them',
  },
  logLinesDropped: {
    name: 'flyball_ledger_lines_dropped_total',
    type: 'counter',
    unit: '',
    labels: {},
    doc: 'Decision log lines that were dropped because the disk was too slow or the pipe was closed',
  },
  ...PROCESS_METRICS,
} as const satisfies MetricsTable;

/** One instrument per row of the table, keyed by row name. */
export type Metrics = Instruments<typeof METRICS>;

/** Defines every metric of the table. Call it once per Telemetry. */
export function createMetrics(telemetry: Telemetry): Metrics {
  return createInstruments(METRICS, telemetry);
}

/** The label value for an HTTP status; status 0 means that no response was sent. */
export function toStatusClass(status: number): (typeof STATUS_CLASSES)[number] {
  return STATUS_CLASSES[Math.floor(status / 100) - 2] ?? 'none';
}
