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
    'Amount that the bucket refills per window. 0 denies every call that the limit matches. Dollars are ' +
      'quoted decimal strings. With unit Sessions: how many sessions may be active within the window, at most ' +
      '10,000.',
  ),
  window: required(
    duration,
    'Time in which the bucket refills `limit`, from 1s to 744h. Each rate of a limit needs a different ' +
      'window.',
  ),
  burst: optional(
    amount,
    'Size of the bucket: the largest amount that is allowed at once. At least half a second of the rate. With ' +
      '`strict`: the largest call that must fit, from a fifth of `limit` to less than `limit`.',
    '`limit`, or a fifth of `limit` with `strict`',
  ),
  strict: defaulted(
    z.boolean({ error: 'true or false' }),
    false,
    'Allows no more than `limit` in any window, whenever the window starts. Limits of up to 100 Requests or ' +
      'ToolCalls are counted call by call. For other limits, `burst` is allowed at once, and the rest of ' +
      '`limit` refills evenly over a window. A call that may cost more than `burst` is denied as too large, ' +
      'unless its output cap can be lowered. Implies `reserve: Strict`. With ComputeSeconds, a tool that runs ' +
      'longer than was reserved is still charged in full.',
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
    'Expires a key, such as a session, after this time without an allowed or denied call under this limit. If ' +
      'the key is used again, its usage starts at 0. From 1m to 744h; only with period Total.',
    'never',
  ),
  pace: optional(
    z.strictObject({
      headStartPercent: required(
        integer(1, 99),
        'How far spending may run ahead of an even pace, in percent of `limit`. This is also the amount that can ' +
          'be spent at the start of a period.',
      ),
    }),
    'Spreads the budget over its period, so that it is not spent in the first hours. Cannot be combined with period Total. Example: [Budgets that last](#budgets-that-last).',
  ),
  tellModelAtPercent: optional(
    integer(1, 99),
    'Once this percentage is spent, or only about three more calls would fit, Flyball adds a note to the input of ' +
      'each conversation. The note gives the remaining budget and instructs the model to finish or save its ' +
      'work. Its tokens are billed. With `reserve: Strict`, earlier calls get an output cap of at most half of ' +
      'the remaining budget, which can truncate a response. Only with unit USD, Requests or a token unit.',
    'no note is added',
  ),
  assumeMaxCost: optional(
    z.enum(['Always', 'WhenUncertain', 'Never']),
    'When to assume that running calls will cost their maximum. A new call that would then not fit waits for them ' +
      'to finish, so the budget is exceeded by at most one call. No response is truncated. Always: as under `--budget`. WhenUncertain: while ' +
      'response lengths are unknown or have just changed a lot, and while more calls run in parallel than before. ' +
      'Never: rely on estimates. Only with unit USD or a token unit, and not with `reserve: Strict`.',
    '`WhenUncertain`',
  ),
  scope: optional(
    z.enum(['Cluster', 'AllClusters']),
    "Which clusters share the budget. AllClusters: all clusters that are connected to the same hub. The hub's " +
      '`limit` and `overrides` then apply, and a cluster without a hub denies the calls. Cannot be combined with ' +
      '`pace`, `resetAfterIdle` or action Ask. In mode Shadow and in a standalone process it is an ordinary budget.',
    '`Cluster`',
  ),
});

const override = z.strictObject({
  key: required(
    byPart(keyPart, glob, 'key parts, each with a glob'),
    'Parts of `per`, which must all match. A missing value matches only `unknown`, not `*`.',
  ),
  limit: required(
    amount,
    "Replaces `budget.limit`, `max` or the rate's `limit`; `burst` changes in proportion. Each matching key gets " +
      'this amount for itself. 0 denies every call.',
  ),
  until: optional(
    time,
    'When the entry expires, in RFC 3339 format. Each process uses its local clock, even while it is disconnected.',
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
    'Agent names, as in `per: [agent]`; case-sensitive. Narrows the agents that the policy selects. The matching ' +
      'agents share the limit unless `per` has `agent`. If absent, all calls match. Example: [Agents](#agents).',
  ),
  kinds: optional(
    list(z.enum(CALL_KINDS), 'call kinds', 1, CALL_KINDS.length).check(distinct),
    'Kinds of call. LLM is a model call whose cost is measured, HTTP is any other HTTP call, and Tool is a ' +
      'tool call. A tool call over HTTP is both Tool and HTTP. Every call to an `/upstream/NAME` that is not a ' +
      'model provider is such a tool call. If absent, all kinds match.',
  ),
  tools: optional(
    globs(1),
    'Tool names or [actions](#actions), case-insensitive. For a tool call over HTTP, one matching path segment after ' +
      '`/upstream/NAME` is enough. Each segment is decoded, and compared with and without its `;parameters`. An ' +
      'MCP tool matches with and without `mcp__SERVER__`. For tools inside the agent see `governAgentTools`. If ' +
      'absent, all calls match.',
  ),
  models: optional(globs(1), 'Model names. If absent, all calls match.'),
  upstreams: optional(globs(1), 'Upstream names. If absent, all calls match.'),
  keys: optional(
    byPart(customPart, globs(1), 'custom parts, each with 1 to 32 globs'),
    'Values of [Custom keys](#custom-keys), such as `{"claim:team": [sales]}`. A missing value matches only ' +
      '`unknown`, not `*`. If absent, all calls match.',
  ),
  when: optional(
    expression,
    'CEL expression over `call`, for conditions that globs cannot express: see [Expressions](#expressions). ' +
      'If it cannot be evaluated for a call, the call is counted.',
  ),
});

const onLimit = z.strictObject({
  action: defaulted(
    z.enum(['Hold', 'Deny', 'Ask']),
    'Hold',
    'Hold queues the call, in fair order and for at most `maxWait`. Deny denies it immediately. Ask, only for a ' +
      '`budget`, holds the call until a person approves a top-up: see [Approvals](#approvals).',
  ),
  maxWait: optional(
    duration,
    'Longest wait of a held call, from 1ms to 60s; only with action Hold.',
    '`2s`; if the client sends a deadline, a quarter of that, at most `60s`',
  ),
});

const limit = z
  .strictObject({
    name: required(label, 'Name of the limit, unique in the policy. Renaming a limit resets its usage.'),
    match: nested(match, 'Which calls the limit counts; all given fields must match.'),
    per: defaulted(
      list(keyPart, 'key parts', 0, KEY_PARTS.length).check(distinct),
      [],
      `Keeps one bucket for each combination of these values: ${KEY_PARTS.join(', ')}, and [Custom ` +
        'keys](#custom-keys) such as `label:team`. [] is one bucket for all calls.',
    ),
    unit: required(
      z.enum(UNITS),
      'What the limit counts. ToolCalls: one for each tool call. ComputeSeconds: the time from when a tool call, ' +
        'or a call to Ollama, vLLM or llama.cpp, is allowed until it ends, charged every second while it runs. ' +
        'Sessions: distinct sessions with an ' +
        'allowed call within the window; calls of an active session always pass. ArgumentSum: the sum of the ' +
        'values of `argument`; its amounts may be quoted decimal strings.',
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
      'An amount per calendar period that is not refilled within the period, instead of `rates`.',
    ),
    max: optional(
      integer(0, MOST_CONCURRENT),
      'Maximum number of concurrent calls, instead of `rates`. Only with unit Concurrency, which supports neither ' +
        '`rates` nor `budget`.',
    ),
    overrides: optional(
      list(override, 'overrides', 1),
      'Different amounts for specific keys. The first unexpired entry that matches applies. Only with `budget`, ' +
        '`max` or a single rate. See [Overrides](#overrides).',
    ),
    cacheReads: optional(
      z.enum(['Ignore', 'Count']),
      'Whether to count input tokens that the provider read from its prompt cache. Ignore excludes them, as ' +
        "Anthropic's limits do. Count includes them, as OpenAI's limits do. Tokens written to a cache always " +
        'count. Only with units InputTokens and TotalTokens; with unit USD, each kind of token has its own price.',
      '`Ignore`',
    ),
    reserve: optional(
      z.enum(['Strict', 'Learned']),
      "How much a call reserves while it runs. Strict: its maximum cost. If that does not fit, the call's cap " +
        'on output tokens is lowered to the available amount. Learned: its usage so far, plus twice the ' +
        'remaining usage of similar calls. With Learned, the last calls under a budget may exceed it.',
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
      'Warning thresholds, in percent of the limit. While usage is at or above the lowest, every response to an ' +
        'allowed call has a warning header. The event and the metric are emitted once for each threshold, and ' +
        'again only after usage has dropped below it.',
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
          'Shrinks the limits when the target responds slower than this. For a model, latency is the time to the ' +
            'first token. If absent, they shrink when the 95th percentile is 1.5 times its usual value.',
        ),
        errors: optional(
          z.strictObject({
            objective: required(integer(1, 100), 'Maximum acceptable percentage of failed calls.'),
          }),
          'Shrinks the limits when the target fails more often than this. A failure is status 429, a status of 500 ' +
            'or above, or no response. If absent, the objective is 5 %.',
        ),
      }),
      'targets',
      1,
    ),
    'The upstreams to watch, and their objectives.',
  ),
  minPercent: defaulted(integer(1, 100), 5, 'The limits never shrink below this percentage.'),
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
    'CEL expression over `call`: see [Expressions](#expressions). The call is denied if it is true or cannot ' +
      'be evaluated, for example because it reads missing or unreadable arguments.',
  ),
});

const approvalRule = z.strictObject({
  tools: required(globs(1), 'Tool names or actions, as in `restrictedTools`.'),
  when: optional(
    expression,
    'CEL expression over `call`: see [Expressions](#expressions). The call needs approval if it is true or ' +
      'cannot be evaluated.',
    'every call',
  ),
});

const sessions = z.strictObject({
  maxSubagentDepth: optional(
    integer(0, 32),
    'Denies calls of subagents that are nested deeper than this. 0 allows no subagents, 1 only those that the ' +
      'main agent starts. Flyball sees a subagent only if the client identifies it. Each delegation to another ' +
      'agent over A2A also counts as one level.',
  ),
  maxAge: optional(
    duration,
    'Denies new calls in a session this long after its first call, including idle time; from 1s to 744h. ' +
      'Running calls are not interrupted.',
  ),
});

const longRunning = z.strictObject({
  tools: required(
    list(glob, 'globs', 1),
    'Names of tools behind an upstream, over HTTP or MCP, as in `restrictedTools`.',
  ),
  after: defaulted(
    duration,
    '30s',
    "A call that is still running after this time returns a task, from 0s (immediately) to 1h. The caller's " +
      '`Prefer: wait=N` overrides it. If several rules match a tool, the shortest time applies.',
  ),
  resultTTL: defaulted(
    duration,
    '1h',
    'How long a task and its result are kept after it ends, from 1s to 24h. This is also the longest time ' +
      'that a task waits for its limits. If several rules match a tool, the longest time applies.',
  ),
});

const stop = z.strictObject({
  agent: optional(glob, 'The name of the agent.'),
  user: optional(glob, 'The user, verified or client-supplied; `unknown` for calls without a user.'),
  session: optional(glob, 'The session name that the caller supplies, for any user.'),
  tool: optional(
    glob,
    'Stops only calls of this tool, wherever it runs; model calls continue. Names and actions match as in ' +
      '`restrictedTools`, but `*` matches every tool, including those inside the agent. A tool that is already ' +
      'running inside the agent is not ended.',
  ),
  allCalls: optional(
    z.boolean({ error: 'true' }),
    'Set to true to stop all calls of the agents that this policy selects. A stop has either this field, or ' +
      'one or more of `agent`, `user`, `session` and `tool`, which must all match.',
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
    'Alert sends a notification. Throttle also slows the agent down, and Quarantine also stops it. `Off` ' +
      'means `None`, and so does `false`, because kubectl converts an unquoted `Off` to `false`.',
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
    'Selects the governed agents by the labels of their pods (`--label`). If absent, every agent is selected.',
  ),
  mode: defaulted(mode, 'Enforce', 'Enforce denies calls. Shadow decides and records, but never denies.'),
  priority: defaulted(
    z.enum(['Critical', 'High', 'Normal', 'Low', 'Background']),
    'Normal',
    'The weight of the selected agents when they compete with others for an exhausted shared limit: see ' +
      '[Priorities](#priorities).',
  ),
  failureMode: defaulted(
    z.enum(['Closed', 'Share', 'Open']),
    'Share',
    'What happens to calls under a shared limit while its owner, a control replica, is unavailable. Closed: ' +
      'each sidecar uses its fallback allowance of a rate and its share of a budget or a concurrency limit, ' +
      'and denies calls under other limits. ' +
      'Share: like Closed, but if usage was low, a sidecar may go into debt for one call. Open: each sidecar ' +
      'enforces the full limit independently, so N sidecars together may use N times the limit. Budgets and ' +
      'restrictedTools are always Closed.',
  ),
  limits: optional(
    list(limit, 'limits', 1),
    'The limits to enforce. A call must fit within every limit that matches it. A policy requires at least one ' +
      'limit, tool rule, ceiling or stop.',
  ),
  restrictedTools: defaulted(
    globs(0),
    [],
    'Tools that are denied, wherever they run. A bare `*` excludes tools inside the agent unless ' +
      '`governAgentTools` is All. Names are case-insensitive. An MCP tool matches with and without ' +
      '`mcp__SERVER__`. An HTTP call matches by any path segment after `/upstream/NAME`. An entry such as ' +
      '`action:Push` matches the calls of any tool that perform that [action](#actions).',
  ),
  restrictedCalls: optional(
    list(restrictedCall, 'rules', 1),
    'Tools that are denied conditionally, for example based on their arguments. A call is denied if any rule matches. Example: [Tools](#tools).',
  ),
  requireApproval: optional(
    list(approvalRule, 'rules', 1),
    'Tool calls that wait until a person approves each one. A call requires approval if any rule matches. ' +
      'Restricted tools and calls are still denied. Example: [Approvals](#approvals).',
  ),
  knownDomains: optional(
    list(domain, 'domains', 0),
    "Domains whose hosts and mail addresses never make `call.hasUnknownAddress` true in this policy's " +
      'expressions. Subdomains are included. The list has no other effect: it allows and denies nothing by itself.',
  ),
  restrictedActions: optional(
    list(z.enum(ACTIONS), 'actions', 1, ACTIONS.length).check(distinct),
    '[Actions](#actions) that are denied. Listing `Push` here is the same as listing `action:Push` in ' +
      '`restrictedTools`.',
  ),
  allowedTools: optional(
    globs(0),
    'Denies every unlisted tool that is called over MCP, HTTP or gRPC. Unlisted tools inside the agent, such ' +
      'as Bash, are denied only with `governAgentTools: All`. [] lists no tool. Names are case-insensitive. An ' +
      'HTTP call matches by its first path segment after `/upstream/NAME`, decoded and without its ' +
      '`;parameters`. So `mcp` allows all tools of every server at `/upstream/NAME/mcp`. An MCP tool also ' +
      'matches by its name, with and without `mcp__SERVER__`. Restricted tools and calls stay denied.',
    'all tools',
  ),
  governAgentTools: optional(
    z.enum(['Named', 'All']),
    'Which tools inside the agent this policy governs. The sidecar sees these tools only in model responses: ' +
      "Bash, Read, functions, MCP servers that bypass the sidecar, and a provider's web search. Named: only the " +
      'tools named in `restrictedTools`, `restrictedCalls`, `restrictedActions` or `match.tools`; a glob of ' +
      'only `*` and `?` names none. All is stricter: `allowedTools`, such globs, and limits with unit ' +
      'ToolCalls, `kinds: [Tool]` or `per: [tool]` also apply to them. Only limits in ToolCalls, Requests or ' +
      'ArgumentSum can count them. All rules apply to calls that reach the sidecar over MCP, HTTP or gRPC.',
    '`Named`',
  ),
  hideRestrictedTools: defaulted(
    z.boolean({ error: 'true or false' }),
    false,
    'Removes the tools that this policy denies by name, or by `allowedTools`, from the `tools` of model ' +
      'requests, so that the model does not try to call them. Conditionally denied tools are not removed. ' +
      "When the list changes, prompts miss the provider's cache once. Calls to these tools are denied whether " +
      'or not they are hidden.',
  ),
  uncountedToolCalls: optional(
    z.enum(['Deny', 'Allow']),
    'What happens to a [program](../explanation/tool-rules.md#tools-called-from-a-program) whose tool calls cannot be counted, ' +
      'such as a loop. Deny: the program is withheld if a limit or `requireApproval` of this policy applies to ' +
      'such a call, and the model is told to call the tool directly. Allow: the call is counted and approved ' +
      'once, however often it runs, and a Codex program may compute the name of a tool, which no rule then sees.',
    '`Deny`',
  ),
  stops: optional(
    list(stop, 'stops', 0),
    'Denies calls of the selected agents regardless of limits, and ends their calls in flight through the ' +
      'sidecar. A call is stopped if any entry matches. Remove the entry to resume, and use `[]` if no entries ' +
      'remain. Entries are invalid in mode Shadow. Example: [Stops](#stops).',
  ),
  adaptive: optional(
    adaptive,
    'Shrinks the limits of an upstream that is slow or failing, and grows them back when it recovers: see ' +
      '[Adaptive limits](#adaptive-limits).',
  ),
  longRunning: optional(
    list(longRunning, 'rules', 1),
    'Tools whose calls may return a task (status 202 and a URL to poll, see ' +
      'docs/guides/long-tools.md). Only for ' +
      'callers that request it with `Prefer: respond-async` or MCP tasks; other callers wait for the result. ' +
      'Has no effect in mode Shadow.',
  ),
  sessions: optional(sessions, 'Bounds on each session of the selected agents: see [Sessions](#sessions).'),
  planCeilingPercent: optional(
    integer(1, 100),
    'For a Claude or ChatGPT subscription: denies model calls while the provider reports that a window of the ' +
      'plan, such as the 5-hour or the weekly one, is at least this percentage used. The percentage covers the ' +
      'whole account, not only the selected agents. Calls are allowed again when the window resets. See ' +
      'docs/explanation/limits.md#plan-ceilings.',
    'no ceiling',
  ),
  anomaly: nested(anomaly, 'How to handle runaway agents: see [Runaways](#runaways).'),
});

const metadata = z.strictObject({
  name: required(subdomain, 'Name of the policy, unique in its namespace.'),
  namespace: optional(
    label,
    'The namespace whose agents are governed. In a standalone process (`--policies`) it is only part of the ' +
      "policy's name.",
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
    'Selects the namespaces whose agents are governed, by their labels. `kubernetes.io/metadata.name` is the ' +
      'name (`--namespace`); other labels come from `--namespace-label`. If absent, every namespace is ' +
      'selected.',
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
