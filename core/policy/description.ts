// The single description of a policy document. Types, parser, JSON Schema and field reference are derived from it. Each
// field has a description for the reference. Rules that a schema cannot express are in `rules/`: rules across fields,
// sums, and the meaning of units.

import * as z from 'zod/mini';
import { ACTIONS } from '../action/actions.ts';
import { CALL_KINDS, KEY_PARTS } from '../call/call.ts';
import { UNITS } from '../call/unit.ts';
import { PERIODS } from '../common/calendar.ts';
import {
  agentGlob,
  amount,
  annotations,
  byPart,
  clusterWritten,
  customPart,
  defaulted,
  domain,
  duration,
  glob,
  integer,
  keyPart,
  label,
  labelKey,
  labels,
  labelValue,
  list,
  nested,
  optional,
  required,
  subdomain,
  text,
  time,
} from './description-parts.ts';
import { MOST_CONCURRENT } from './policy.ts';
import { MAX_REASON_LENGTH } from './stop-rule.ts';
import { MAX_SOURCE_LENGTH } from './when/when.ts';

export const API_VERSION = 'flyball.dev/v1alpha1';
export const POLICY_KINDS = ['RateLimitPolicy', 'ClusterRateLimitPolicy'] as const;
export type PolicyKind = (typeof POLICY_KINDS)[number];

const mode = z.enum(['Enforce', 'Shadow']);
const distinct = z.meta({ uniqueItems: true });

/** A list of globs, at least one of which must match. Their order does not matter. */
const globs = (min: number) => list(glob, 'globs', min).check(distinct);

const rate = z.strictObject({
  limit: required(
    amount,
    'Amount that the bucket refills per window. 0 denies every call that the limit matches. Write ' +
      'dollars as a quoted string, such as `"2.50"`. With unit Sessions, `limit` is the number of ' +
      'sessions that may be active within the window (at most 10,000).',
  ),
  window: required(
    duration,
    'Time in which the bucket refills `limit`, from 1s to 744h. Each rate of a limit needs a different ' +
      'window.',
  ),
  burst: optional(
    amount,
    'Size of the bucket: the largest amount that is allowed at once. It must be at least what the ' +
      'bucket refills in half a second. With `strict`, it must be at least a fifth of `limit`, and less ' +
      'than `limit`. Without it, a [rate on tool calls](../explanation/limits.md#rates-on-tool-calls) with ' +
      'a window of at least 1h allows no more than `limit` in any window.',
    '`limit`; if `strict` is set, a fifth of `limit`',
  ),
  strict: defaulted(
    z.boolean({ error: 'true or false' }),
    false,
    'Allows no more than `limit` in any sliding window, and implies `reserve: Strict`. No single call ' +
      'may use more than `burst`, unless the limit is at most 100 Requests or ToolCalls. With ' +
      'ComputeSeconds, a tool that runs longer than expected can still exceed the limit. See [Strict ' +
      'rates](../explanation/limits.md#strict-rates).',
  ),
});

const budget = z.strictObject({
  limit: required(amount, 'Amount that may be spent in one period. It is not refilled within the period.'),
  period: required(
    z.enum(PERIODS),
    'Calendar period after which the budget resets. Overspending is deducted from the next period. Weeks ' +
      'begin on Monday, quarters on 1 January, April, July and October, and years on 1 January. Total never ' +
      'resets.',
  ),
  timeZone: defaulted(
    text('a time zone such as Europe/Paris', 64, /^[A-Za-z][A-Za-z0-9_+-]*(\/[A-Za-z0-9_+-]+)*$/),
    'UTC',
    'IANA time zone in which the periods begin and end.',
  ),
  resetAfterIdle: optional(
    duration,
    'Resets the usage of a session or other key after this long without calls. Even a denied call ' +
      'restarts the timer. From 1m to 744h; only with period Total.',
    'never',
  ),
  pace: optional(
    z.strictObject({
      headStartPercent: required(
        integer(1, 99),
        'How far spending may run ahead of an even pace, in percent of `limit`. For example, a value of ' +
          '10 lets agents spend $300 of a $3,000 budget as soon as the period begins.',
      ),
    }),
    'Spreads the budget over its period, so that it is not spent in the first hours. Cannot be combined with period Total. Example: [Budgets that last](#budgets-that-last).',
  ),
  tellModelAtPercent: optional(
    integer(1, 99),
    'Once this percentage of the budget is spent, a [note](../explanation/limits.md#budget-notes) in ' +
      'the prompt tells the model to finish or save its work. Flyball adds the note earlier if the budget ' +
      'can pay for only about three more calls. With `reserve: Strict`, responses before the note may be ' +
      'truncated, because each call may use only half of the remaining budget. Only with unit USD, ' +
      'Requests or a token unit.',
    'no note is added',
  ),
  assumeMaxCost: optional(
    z.enum(['Always', 'WhenUncertain', 'Never']),
    'When to assume that each running call will reach its [maximum ' +
      'cost](../explanation/limits.md#maximum-costs). A new call waits if the running calls could then ' +
      'use up the budget. Always: assume the maximum for every call, so the budget is exceeded by at most ' +
      'one call. WhenUncertain: assume it only while response lengths are hard to predict, or while ' +
      'unusually many calls are running. Never: rely on estimated costs. Only with unit USD or a token ' +
      'unit, and not with `reserve: Strict`.',
    '`WhenUncertain`',
  ),
  scope: optional(
    z.enum(['Cluster', 'AllClusters']),
    'Which clusters share the budget. AllClusters: all clusters that are connected to the same ' +
      "[hub](../guides/teams-and-clusters.md). The `limit` and `overrides` then come from the hub's copy " +
      'of the policy. A cluster that has no hub denies all calls under such a budget. AllClusters cannot ' +
      'be combined with `pace`, `resetAfterIdle` or action Ask. This field has no effect in Shadow mode ' +
      'or without a control plane.',
    '`Cluster`',
  ),
});

const override = z.strictObject({
  key: required(
    byPart(keyPart, glob, 'key parts, each with a glob'),
    'The keys that get this amount, such as `{user: ann}`. Use only fields that are listed in `per`. If ' +
      'you give several, all must match. The glob `*` does not match a missing value. To match a missing ' +
      'value, write `unknown`.',
  ),
  limit: required(
    amount,
    "The amount that each matching key gets instead of `budget.limit`, `max` or the rate's `limit`. A " +
      "rate's `burst` changes in proportion. 0 denies every call.",
  ),
  until: optional(
    time,
    'When the entry expires, in RFC 3339 format. A sidecar checks this time against its own clock, so ' +
      'the entry expires even while the control plane is unreachable.',
    'never expires',
  ),
});

const cheaperModel = z.strictObject({
  fromSpentPercent: required(
    integer(1, 99),
    'The entry applies while at least this percentage of the budget is spent.',
  ),
  replace: required(glob, 'The requested models that this entry replaces.'),
  with: required(
    text('the name of a model', 128, /^[A-Za-z0-9][A-Za-z0-9._:@/-]*$/),
    'The model to call instead, at the same upstream. A call keeps its model if the replacement is not ' +
      'cheaper, or has no price.',
  ),
});

const expression = text('a CEL expression of at most 1024 characters', MAX_SOURCE_LENGTH, /\S/).check(
  z.meta({ title: 'expression' }),
);

const match = z.strictObject({
  agents: optional(
    list(agentGlob, 'globs', 1).check(distinct),
    'Applies the limit only to agents with these case-sensitive names. They share the limit unless ' +
      '`per` includes `agent`. If absent, all calls match. Example: [Agents](#agents).',
  ),
  kinds: optional(
    list(z.enum(CALL_KINDS), 'call kinds', 1, CALL_KINDS.length).check(distinct),
    'The kinds of call that the limit counts. LLM: model calls whose cost Flyball measures. HTTP: all ' +
      "other HTTP calls. Tool: tool calls. A request to the sidecar's path `/upstream/NAME` matches both " +
      'Tool and HTTP, unless NAME is a model provider. If absent, all kinds match.',
  ),
  tools: optional(
    globs(1),
    'Tool names or [actions](#actions), case-insensitive. See [Names of tools](#names-of-tools) for how ' +
      'MCP and HTTP calls match. For tools that the agent runs itself, such as Bash, see ' +
      '`governAgentTools`. If absent, all calls match.',
  ),
  models: optional(globs(1), 'Model names. If absent, all calls match.'),
  upstreams: optional(globs(1), 'Upstream names. If absent, all calls match.'),
  keys: optional(
    byPart(customPart, globs(1), 'custom parts, each with 1 to 32 globs'),
    'Matches calls by a label, claim or tag, as in `{"claim:team": [sales]}`. The glob `*` does not ' +
      'match a missing value. To match a missing value, write `unknown`. If this field is absent, all ' +
      'calls match. See [Custom keys](#custom-keys).',
  ),
  when: optional(
    expression,
    'CEL expression over `call`, for conditions that globs cannot express: see ' +
      '[Expressions](#expressions). If the expression cannot be evaluated for a call, the limit counts ' +
      'that call.',
  ),
});

const onLimit = z.strictObject({
  action: defaulted(
    z.enum(['Hold', 'Deny', 'Ask']),
    'Hold',
    'Hold puts the call in a fair queue for at most `maxWait`. Deny denies it immediately. Ask holds it ' +
      'until a person approves a top-up, and requires a `budget`. See [Approvals](#approvals).',
  ),
  maxWait: optional(
    duration,
    'Longest wait of a held call, from 1ms to 60s; only with action Hold.',
    "a quarter of the client's timeout, up to `60s`; usually `2s` if the timeout is unknown",
  ),
});

const limit = z
  .strictObject({
    name: required(
      label,
      'Name of the limit, unique in the policy. Renaming a limit resets its usage, except that a budget starts from the usage history where possible.',
    ),
    match: nested(match, 'Which calls the limit counts; all given fields must match.'),
    per: defaulted(
      list(keyPart, 'key parts', 0, KEY_PARTS.length).check(distinct),
      [],
      'What to count separately. For example, `[user, model]` keeps one bucket for each pair of user and ' +
        `model. You can list ${KEY_PARTS.join(', ')}, and [Custom keys](#custom-keys) such as ` +
        '`label:team`. With an empty list, all calls share one bucket.',
    ),
    unit: required(
      z.enum(UNITS),
      'What the limit counts. ComputeSeconds counts the duration of calls to tools, Ollama, vLLM and ' +
        'llama.cpp, and is charged every second. Sessions counts the sessions that had an allowed call ' +
        'within the window, and denies only new sessions. ArgumentSum adds up a numeric tool argument, ' +
        'such as the amount of each refund. For ArgumentSum, `limit` may be a quoted decimal.',
    ),
    argument: optional(
      text('the name of an argument, such as amount or order.total', 128, /^[^.\s]+([.][^.\s]+)*$/),
      'The tool argument whose values are summed; dots select nested fields. Only with unit ArgumentSum, which ' +
        'requires this field and `match.tools`. A call is denied if the argument is missing, negative or not a ' +
        'number. Example: [Sessions](#sessions).',
    ),
    rates: optional(
      list(rate, 'rates', 1, 4),
      'Token buckets; a call must fit within all of them. Specify exactly one of `rates`, `budget` and `max`. ' +
        'Unit Sessions allows only one rate.',
    ),
    budget: optional(
      budget,
      'A fixed amount for each calendar period, such as $50 a day. Use it instead of `rates`.',
    ),
    max: optional(
      integer(0, MOST_CONCURRENT),
      'Maximum number of concurrent calls. Only with unit Concurrency, which uses this field instead of ' +
        '`rates` or `budget`.',
    ),
    overrides: optional(
      list(override, 'overrides', 1),
      'Different amounts for specific keys. The first unexpired entry that matches applies. Only with `budget`, ' +
        '`max` or a single rate. See [Overrides](#overrides).',
    ),
    cacheReads: optional(
      z.enum(['Ignore', 'Count']),
      'Whether to count input tokens that the provider read from its prompt cache. Ignore excludes ' +
        "them, as Anthropic's limits do. Count includes them, as OpenAI's limits do. Tokens written to a " +
        'cache always count. Only with units InputTokens and TotalTokens. A USD limit always charges each ' +
        'kind of token at its own price.',
      '`Ignore`',
    ),
    reserve: optional(
      z.enum(['Strict', 'Learned']),
      'How much a call reserves while it runs. Strict: its maximum cost. If that does not fit, Flyball ' +
        "lowers the call's output cap, such as `max_tokens`. Learned: an " +
        '[estimate](../explanation/limits.md#reservations) based on similar calls. An estimate can be too ' +
        'low, so with Learned the last calls may overspend a budget.',
      '`Learned`',
    ),
    cheaperModels: optional(
      list(cheaperModel, 'entries', 1, 8),
      'Switches calls to a cheaper model once a percentage of the budget is spent; only with a `budget` in USD. ' +
        'If several entries apply, the one with the highest `fromSpentPercent` is used. Example: [Budgets that ' +
        'last](#budgets-that-last).',
    ),
    onLimit: nested(onLimit, 'What happens to a call that would exceed the limit.'),
    warnAt: defaulted(
      list(integer(1, 100), 'percentages', 0, 10).check(distinct),
      [80],
      'Warning thresholds, in percent of the limit. Once usage reaches the lowest threshold, responses ' +
        'to allowed calls carry a warning header. Each time usage rises to a threshold, Flyball also ' +
        'emits an event and updates a metric.',
    ),
    mode: optional(mode, "Overrides the policy's mode for this limit.", "the policy's `mode`"),
  })
  .check(z.meta({ oneOf: [{ required: ['rates'] }, { required: ['budget'] }, { required: ['max'] }] }));

const adaptive = z.strictObject({
  targets: required(
    list(
      z.strictObject({
        upstreams: required(list(glob, 'globs', 1), 'Names of the upstreams that are watched.'),
        latency: optional(
          z.strictObject({
            percentile: defaulted(integer(1, 99), 95, 'Percentile that is compared with the objective.'),
            objective: required(duration, 'Latency that the percentile should stay below.'),
          }),
          "Shrinks the limits when the upstream's latency exceeds `objective`. For a model, latency is " +
            'the time to the first token. If this field is absent, the limits shrink when the 95th ' +
            'percentile of latency is 1.5 times its usual value.',
        ),
        errors: optional(
          z.strictObject({
            objective: required(integer(1, 100), 'Maximum acceptable percentage of failed calls.'),
          }),
          'Shrinks the limits when the percentage of failed calls exceeds `objective`. A call fails if ' +
            'it gets no response, status 429, or status 500 or above. The default objective is 5 %.',
        ),
      }),
      'targets',
      1,
    ),
    'The upstreams to watch, and their objectives.',
  ),
  minPercent: defaulted(
    integer(1, 100),
    5,
    'A limit never shrinks below this percentage of its amount. The minimum is calculated differently ' +
      'for shared limits and limits with `per`: see [How adaptive limits ' +
      'shrink](../explanation/limits.md#how-adaptive-limits-shrink).',
  ),
  mode: optional(
    mode,
    'Shadow leaves the limits unchanged, and reports how far they would have shrunk.',
    "the policy's `mode`",
  ),
});

const restrictedCall = z.strictObject({
  tools: required(globs(1), 'Tool names or actions, as in `restrictedTools`.'),
  when: required(
    expression,
    'CEL expression over `call`: see [Expressions](#expressions). The call is denied if the expression ' +
      'is true. It is also denied if evaluation fails, for example because an argument is missing or ' +
      'unreadable.',
  ),
});

const approvalRule = z.strictObject({
  tools: required(globs(1), 'Tool names or actions, as in `restrictedTools`.'),
  when: optional(
    expression,
    'CEL expression over `call`: see [Expressions](#expressions). The call needs approval if the ' +
      'expression is true or cannot be evaluated.',
    'every call',
  ),
});

const sessions = z.strictObject({
  maxSubagentDepth: optional(
    integer(0, 32),
    'Denies calls of subagents that are nested deeper than this. 0 allows no subagents, and 1 allows ' +
      'only those that the main agent starts. Flyball recognizes a subagent only if the client identifies ' +
      'it. Delegating to another agent over the Agent2Agent (A2A) protocol also adds one level.',
  ),
  maxAge: optional(
    duration,
    'Denies new calls once a session is older than this duration, from 1s to 744h. The age is measured ' +
      "from the session's first call, and includes idle time. Running calls are not interrupted.",
  ),
});

const longRunning = z.strictObject({
  tools: required(
    list(glob, 'globs', 1),
    'Names of tools that the agent calls through the sidecar, over HTTP or MCP. Names match as in ' +
      '`restrictedTools`.',
  ),
  after: defaulted(
    duration,
    '30s',
    "How long a call runs before it becomes a task, from 0s (immediately) to 1h. The caller's `Prefer: " +
      'wait=N` overrides this time. If several rules match a tool, the shortest time applies.',
  ),
  resultTTL: defaulted(
    duration,
    '1h',
    'How long Flyball keeps a finished task and its result, from 1s to 24h. A task that is waiting for ' +
      'a limit also waits at most this long. If several rules match a tool, the longest time applies.',
  ),
});

const stop = z.strictObject({
  agent: optional(glob, 'The name of the agent.'),
  user: optional(glob, 'The user, verified or client-supplied; `unknown` for calls without a user.'),
  session: optional(
    glob,
    'The session name that the caller supplies. If several users have a session with this name, all of ' +
      'those sessions are stopped.',
  ),
  tool: optional(
    glob,
    'Stops only calls of this tool, wherever it runs; model calls continue. Names and actions match as in ' +
      '`restrictedTools`, but `*` matches every tool, including those inside the agent. A tool that is already ' +
      'running inside the agent is not ended.',
  ),
  allCalls: optional(
    z.boolean({ error: 'true' }),
    'Set to true to stop all calls of the agents that this policy selects. Cannot be combined with ' +
      '`agent`, `user`, `session` or `tool`. Every other stop needs at least one of those four fields, ' +
      'and a call must match all that are set.',
  ),
  until: optional(
    time,
    'When the stop expires, in RFC 3339 format. Each sidecar uses its local clock. An expired entry has no ' +
      'effect and may remain in the policy.',
    'never expires',
  ),
  reason: optional(
    // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it excludes.
    text('one line of text', MAX_REASON_LENGTH, /^[^\x00-\x1f\x7f]+$/).check(z.meta({ title: 'text' })),
    `Sent to the agent with each denial; at most ${MAX_REASON_LENGTH} characters.`,
  ),
});

const anomaly = z.strictObject({
  action: defaulted(
    z.literal(['None', 'Alert', 'Throttle', 'Quarantine', 'Off', false]),
    'None',
    'Alert sends a notification. Throttle also slows the agent down, and Quarantine also stops it. ' +
      '`Off` and `false` both mean `None`. The value `false` is accepted because kubectl converts an ' +
      'unquoted `Off` to `false`.',
  ),
});

const requirement = z.strictObject({
  key: required(labelKey, 'The label to test.'),
  operator: required(
    z.enum(['In', 'NotIn', 'Exists', 'DoesNotExist']),
    'How the label is tested. NotIn also matches if the label is absent.',
  ),
  values: optional(
    list(labelValue, 'label values', 0),
    'The values, at least one; only with operators In and NotIn.',
  ),
});

const selector = z.strictObject({
  matchLabels: nested(labels, 'Labels that must all be present, with these values.'),
  matchExpressions: defaulted(
    list(requirement, 'requirements', 0),
    [],
    'Additional label requirements, all of which must be met.',
  ),
});

const spec = z.strictObject({
  selector: nested(
    selector,
    'Selects the governed agents by the labels of their pods, or by `--label` outside a cluster. If absent, every agent is selected.',
  ),
  mode: defaulted(mode, 'Enforce', 'Enforce denies calls. Shadow only records which calls would be denied.'),
  priority: defaulted(
    z.enum(['Critical', 'High', 'Normal', 'Low', 'Background']),
    'Normal',
    'When agents together want more than a shared limit allows, those with a higher priority get a ' +
      'larger part. See [Priorities](#priorities).',
  ),
  failureMode: defaulted(
    z.enum(['Closed', 'Share', 'Open']),
    'Share',
    'How much of a shared limit a sidecar may use while it [cannot reach the control ' +
      'plane](../explanation/guarantees.md#failuremode). Closed: only the part that the sidecar was given ' +
      'in advance. Share: like Closed, but a rate also allows one extra call if its usage was below 50 %. ' +
      'Open: the full limit, so N sidecars together may use N times the limit. This field never relaxes ' +
      'budgets or `restrictedTools`.',
  ),
  limits: optional(
    list(limit, 'limits', 1),
    'The limits to enforce. Optional if the policy has other content, such as a tool rule, a stop or ' +
      '`priority`.',
  ),
  restrictedTools: defaulted(
    globs(0),
    [],
    'Tools that are denied, wherever they run. Each entry is a case-insensitive [tool ' +
      'name](#names-of-tools), or an [action](#actions) such as `action:Push`.',
  ),
  restrictedCalls: optional(
    list(restrictedCall, 'rules', 1),
    'Tools that are denied conditionally, for example based on their arguments. A call is denied if any rule matches. Example: [Tools](#tools).',
  ),
  requireApproval: optional(
    list(approvalRule, 'rules', 1),
    'Tool calls that wait until a person approves each one. A call requires approval if any rule ' +
      'matches. An approval cannot override `restrictedTools` or `restrictedCalls`. Example: ' +
      '[Approvals](#approvals).',
  ),
  knownDomains: optional(
    list(domain, 'domains', 0),
    'Domains that you trust, including their subdomains. Hosts and mail addresses in these domains ' +
      'count as known when this policy tests `call.hasUnknownAddress`. The list has no ' +
      'other effect.',
  ),
  restrictedActions: optional(
    list(z.enum(ACTIONS), 'actions', 1, ACTIONS.length).check(distinct),
    '[Actions](#actions) that are denied. Listing `Push` here is the same as listing `action:Push` in ' +
      '`restrictedTools`.',
  ),
  allowedTools: optional(
    globs(0),
    'The only tools that may be called, wherever they run. An empty list allows none. To exempt ' +
      'tools inside the agent, such as Bash, set `governAgentTools: Named`. ' +
      '[Names](#names-of-tools) are case-insensitive. To allow all tools of an MCP server, list ' +
      '`mcp__NAME__*`. This list cannot override `restrictedTools` or `restrictedCalls`.',
    'all tools',
  ),
  governAgentTools: optional(
    z.enum(['Named', 'All']),
    'Which rules apply to tools that run inside the agent or at the provider, such as Bash or web ' +
      'search. Named: only rules that name the tool or its action. All: general rules apply too, such as ' +
      '`allowedTools`, the glob `*`, or a ToolCalls limit that names no tool. Tools that are called ' +
      'through the sidecar, over MCP, HTTP or gRPC, are subject to every rule. See [Which tools are ' +
      'covered](../explanation/tool-rules.md#which-tools-are-covered).',
    '`All`',
  ),
  hideRestrictedTools: defaulted(
    z.boolean({ error: 'true or false' }),
    false,
    'Removes denied tools from the `tools` of model requests, so that the model does not try to call ' +
      'them. A tool is hidden if this policy denies it by name, or omits it from `allowedTools`. A tool ' +
      'that is denied only under a condition stays visible. Each change to the set of hidden tools causes ' +
      "one miss in the provider's prompt cache. If the model calls a hidden tool anyway, the call is " +
      'still denied.',
  ),
  uncountedToolCalls: optional(
    z.enum(['Deny', 'Allow']),
    'What happens if the model writes a ' +
      '[program](../explanation/tool-rules.md#tools-called-from-a-program) that calls a tool an unknown ' +
      'number of times, for example in a loop. Deny: the program is denied if this policy limits that ' +
      'tool or requires approval for it. Allow: a call in a loop counts as a single call, and needs only ' +
      'one approval. Allow is less safe, because a program in Codex can evade your rules by building a ' +
      "tool's name at run time.",
    '`Deny`',
  ),
  stops: optional(
    list(stop, 'stops', 0),
    'Kill switches, which deny new calls regardless of limits, and end calls that are running through ' +
      'the sidecar. A call is stopped if any entry matches. To lift a stop, remove its entry, leaving ' +
      '`stops: []` if none remain. A policy in mode Shadow may not have stops. Example: [Stops](#stops).',
  ),
  adaptive: optional(
    adaptive,
    'Shrinks the limits of an upstream that is slow or failing, and grows them back when it recovers: see ' +
      '[Adaptive limits](#adaptive-limits).',
  ),
  longRunning: optional(
    list(longRunning, 'rules', 1),
    'Lets a slow tool call continue in the background as a [task](../guides/long-tools.md). A caller ' +
      "that sends `Prefer: respond-async` gets status 202 and a URL to poll. An MCP client can use MCP's " +
      'tasks feature instead. Other callers wait for the result. Has no effect in mode Shadow.',
  ),
  sessions: optional(sessions, 'Bounds on each session of the selected agents: see [Sessions](#sessions).'),
  planCeilingPercent: optional(
    integer(1, 100),
    'Denies model calls once this percentage of a Claude or ChatGPT subscription is used. Each quota ' +
      'counts separately, such as the 5-hour or weekly quota. Usage is measured for the whole account, ' +
      'not only the selected agents. Calls are allowed again when the quota resets. See [Plan ' +
      'ceilings](../explanation/limits.md#plan-ceilings).',
    'no ceiling',
  ),
  anomaly: nested(anomaly, 'How to handle runaway agents: see [Runaways](#runaways).'),
});

const metadata = z.strictObject({
  name: required(subdomain, 'Name of the policy, unique in its namespace.'),
  namespace: optional(
    label,
    'The namespace whose agents are governed. If a sidecar loads the policy from a file ' +
      '(`--policies`), the policy applies in any namespace, and this field only forms part of its name.',
    '`default`',
  ),
  labels: optional(labels, 'Labels of the policy itself.'),
  annotations: optional(annotations, 'Annotations of the policy. Flyball ignores them.'),
  creationTimestamp: clusterWritten,
  deletionGracePeriodSeconds: clusterWritten,
  deletionTimestamp: clusterWritten,
  finalizers: clusterWritten,
  generateName: clusterWritten,
  generation: clusterWritten,
  managedFields: clusterWritten,
  ownerReferences: clusterWritten,
  resourceVersion: clusterWritten,
  selfLink: clusterWritten,
  uid: clusterWritten,
});

const clusterMetadata = z.omit(metadata, { namespace: true });

const clusterSpec = z.extend(spec, {
  namespaceSelector: nested(
    selector,
    'Selects the governed namespaces by their labels. If this field is absent, every namespace is ' +
      'selected. Outside a cluster, `--namespace` sets the label `kubernetes.io/metadata.name`, and ' +
      '`--namespace-label` sets the others.',
  ),
});

const apiVersion = required(z.literal(API_VERSION), 'Version of this format.');
const aboutKind =
  'RateLimitPolicy applies to one namespace. ClusterRateLimitPolicy is cluster-scoped and applies to agents ' +
  'in many namespaces.';
const aboutMetadata = 'Name of the policy, and its namespace if it has one.';
const aboutSpec = 'The limits and rules of the policy.';

const namespacedPolicy = z
  .strictObject({
    apiVersion,
    kind: required(z.literal('RateLimitPolicy'), aboutKind),
    metadata: required(metadata, aboutMetadata),
    spec: required(spec, aboutSpec),
    status: clusterWritten,
  })
  .check(z.meta({ title: 'RateLimitPolicy' }));

const clusterPolicy = z
  .strictObject({
    apiVersion,
    kind: required(z.literal('ClusterRateLimitPolicy'), aboutKind),
    metadata: required(clusterMetadata, aboutMetadata),
    spec: required(clusterSpec, aboutSpec),
    status: clusterWritten,
  })
  .check(z.meta({ title: 'ClusterRateLimitPolicy' }));

/** The schema of each kind, excluding cross-field rules. */
export const DESCRIPTIONS = {
  RateLimitPolicy: namespacedPolicy,
  ClusterRateLimitPolicy: clusterPolicy,
} as const;

/** A namespaced policy as written by the user. */
export type RawPolicy = z.input<typeof namespacedPolicy>;

/**
 * A policy that matches the schema, with all fixed defaults filled in. `kind` distinguishes namespaced from cluster
 * policies.
 */
export type FilledPolicy = z.output<typeof namespacedPolicy> | z.output<typeof clusterPolicy>;
export type FilledSelector = FilledPolicy['spec']['selector'];
export type FilledLimit = NonNullable<FilledPolicy['spec']['limits']>[number];
