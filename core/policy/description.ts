// The one description of a policy as written. Types, parser, JSON Schema and field reference all come from here;
// what a shape cannot say (rules across fields, sums, meanings of a unit) is in `rules.ts` and `limit-rules.ts`.
// Each field carries a sentence for the reference.

import * as z from 'zod/mini';
import { ACTIONS } from '../action/actions.ts';
import { CALL_KINDS, KEY_PARTS } from '../call/call.ts';
import { UNITS } from '../call/unit.ts';
import { PERIODS } from '../common/calendar.ts';
import {
  amount,
  annotations,
  clusterWritten,
  defaulted,
  duration,
  glob,
  integer,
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
} from './description-parts.ts';
import { MAX_REASON_LENGTH } from './stop-rule.ts';
import { MAX_SOURCE_LENGTH } from './when/when.ts';

export const API_VERSION = 'flyball.dev/v1alpha1';
export const POLICY_KINDS = ['RateLimitPolicy', 'ClusterRateLimitPolicy'] as const;
export type PolicyKind = (typeof POLICY_KINDS)[number];

const mode = z.enum(['Enforce', 'Shadow']);
const distinct = z.meta({ uniqueItems: true });

/** Globs of which one must match: their order means nothing. */
const globs = (min: number) => list(glob, 'globs', min).check(distinct);

const rate = z.strictObject({
  limit: required(
    amount,
    'Amount that the bucket gets back per window. 0 forbids what the limit matches. Dollars are quoted decimal strings. ' +
      'With unit Sessions: how many may be active within the window, at most 10,000.',
  ),
  window: required(
    duration,
    'Time in which the bucket gets back `limit`, from 1s to 744h; distinct within a limit.',
  ),
  burst: optional(
    amount,
    'Size of the bucket: the most that can be admitted at once. At least half a second of the rate. With `strict`: the ' +
      'largest call that must fit, from a fifth of `limit` to less than `limit`.',
    '`limit`; with `strict` a fifth of it',
  ),
  strict: defaulted(
    z.boolean({ error: 'true or false' }),
    false,
    'Never more than `limit` in any window, wherever the window starts. Up to 100 Requests or ToolCalls are counted one by ' +
      'one. Of anything else `burst` can be admitted at once and the rest of `limit` comes back evenly over a window; a call ' +
      'that may cost more than that is denied as too large, where its cap cannot be lowered. It implies `reserve: Strict`. What runs longer than was set ' +
      'aside (ComputeSeconds) is charged all the same.',
  ),
});

const budget = z.strictObject({
  limit: required(amount, 'Amount that may be spent in one period; it is not refilled inside the period.'),
  period: required(
    z.enum(PERIODS),
    'Calendar period after which the budget starts anew, less what was spent beyond it. Weeks begin on Monday, quarters on 1 January, April, July and October, years on 1 January; Total never ends.',
  ),
  timeZone: defaulted(
    text('a time zone such as Europe/Paris', 64, /^[A-Za-z][A-Za-z0-9_+-]*(\/[A-Za-z0-9_+-]+)*$/),
    'UTC',
    'IANA time zone whose calendar bounds the periods.',
  ),
  resetAfterIdle: optional(
    duration,
    'A key, such as a session, that had no call under this limit for this long, allowed or denied, is forgotten, and starts at 0 if it comes back. From 1m to 744h; only with period Total.',
    'never',
  ),
  pace: optional(
    z.strictObject({
      headStartPercent: required(
        integer(1, 99),
        'How far spending may be ahead of the clock, in percent of `limit`. It is also what can be spent at the start of a period.',
      ),
    }),
    'Spreads the budget over its period, so that it is not spent in the first hours. Not with period Total. Example: [Budgets that last](#budgets-that-last).',
  ),
});

const cheaperModel = z.strictObject({
  fromSpentPercent: required(
    integer(1, 99),
    'The entry applies while at least this percentage of the budget is spent.',
  ),
  replace: required(glob, 'The models that calls ask for.'),
  with: required(
    text('the name of a model', 128, /^[A-Za-z0-9][A-Za-z0-9._:@/-]*$/),
    'The model that answers instead, at the same upstream. A call keeps its model where this one is not cheaper, or has no price.',
  ),
});

const expression = text('a CEL expression of at most 1024 characters', MAX_SOURCE_LENGTH, /\S/).check(
  z.meta({ title: 'expression' }),
);

const match = z.strictObject({
  kinds: optional(
    list(z.enum(CALL_KINDS), 'call kinds', 1, CALL_KINDS.length).check(distinct),
    'Kinds of call: LLM is a model call whose cost is read, HTTP every other call over HTTP, Tool the call of a tool. A tool ' +
      'that is called over HTTP is both; it is one behind every `/upstream/NAME` that is no model provider. Absent matches all.',
  ),
  tools: optional(
    globs(1),
    'Tool names, letter case ignored. Of a tool that is called over HTTP every path segment behind `/upstream/NAME` ' +
      'is looked at, decoded, whole and without its `;parameters`; one that matches is enough. Absent matches all. ' +
      'An MCP tool is known with and without `mcp__SERVER__`. For tools inside the agent see `governAgentTools`.',
  ),
  models: optional(globs(1), 'Model names; absent matches all.'),
  upstreams: optional(globs(1), 'Names of upstreams; absent matches all.'),
  when: optional(
    expression,
    'CEL expression over `call`, for what globs cannot say: see [Expressions](#expressions). A call for which it cannot ' +
      'be told is counted.',
  ),
});

const onLimit = z.strictObject({
  action: defaulted(
    z.enum(['Hold', 'Deny', 'Ask']),
    'Hold',
    'Hold waits, in fair order and no longer than `maxWait`; Deny refuses at once. Ask, only for a `budget`, holds the call until a person allows more: see [Approvals](#approvals).',
  ),
  maxWait: optional(
    duration,
    'Longest wait of a held call, from 1ms to 60s; only with action Hold.',
    '`2s`; where the client announces a deadline, a quarter of that, at most `60s`',
  ),
});

const limit = z
  .strictObject({
    name: required(label, 'Name of the limit, unique in the policy. Renaming a limit starts its count anew.'),
    match: nested(match, 'Which calls the limit counts; all given fields must match.'),
    per: defaulted(
      list(z.enum(KEY_PARTS), 'key parts', 0, KEY_PARTS.length).check(distinct),
      [],
      'One bucket for each combination of these values; [] is one bucket for all.',
    ),
    unit: required(
      z.enum(UNITS),
      'What is counted. ToolCalls: one for each call of a tool. ComputeSeconds: the time that a tool runs, from its ' +
        'admission to its end, charged every second while it runs. Sessions: distinct sessions that made an admitted call ' +
        'within the window; a call of one that is active always passes. ArgumentSum: the values of `argument`, added up; its amounts may be quoted decimal strings.',
    ),
    argument: optional(
      text('the name of an argument, such as amount or order.total', 128, /^[^.\s]+([.][^.\s]+)*$/),
      'The argument of tool calls whose values are summed; dots lead into maps. Only with unit ArgumentSum, which needs it and `match.tools`. A call ' +
        'is denied where it is missing, negative or no number. Example: [Sessions](#sessions).',
    ),
    rates: optional(
      list(rate, 'rates', 1, 4),
      'Token buckets that must all hold. Exactly one of `rates`, `budget` and `max` is given. Unit Sessions takes one rate.',
    ),
    budget: optional(budget, 'An amount per calendar period, spent and not refilled, instead of `rates`.'),
    max: optional(
      integer(0, 1_000_000),
      'Calls at the same time, instead of `rates`; only with unit Concurrency, which takes nothing else.',
    ),
    cacheReads: optional(
      z.enum(['Ignore', 'Count']),
      'Whether input tokens that the provider read from its prompt cache count. Ignore: they do not, as in the limits of Anthropic. Count: ' +
        'they do, as in those of OpenAI. What is written to a cache always counts. Only with units InputTokens and TotalTokens; in ' +
        'dollars each token has its own price.',
      '`Ignore`',
    ),
    reserve: optional(
      z.enum(['Strict', 'Learned']),
      'What a call sets aside while it runs. Strict: the most that it can cost; where that does not fit, its cap on output tokens is ' +
        'lowered to what is free. Learned: what it has used, and twice what such calls still use; the last calls of a budget may exceed it.',
      '`Learned`',
    ),
    cheaperModels: optional(
      list(cheaperModel, 'entries', 1, 8),
      'Changes the model of calls when a share of the budget is spent; only with a `budget` in USD. Of the entries that apply, the one with the highest ' +
        '`fromSpentPercent` is used. Example: [Budgets that last](#budgets-that-last).',
    ),
    onLimit: nested(onLimit, 'What happens to a call that does not fit now.'),
    warnAt: defaulted(
      list(integer(1, 100), 'percentages', 0, 10).check(distinct),
      [80],
      'Percentages of use, the bands. Every answer to an admitted call has a warning header while use is at or above ' +
        'the lowest; event and metric come once for each band, and again only after use was below it.',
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
          'Shrink when the target answers slower than this; of a model, when its first token comes later. Absent: when the 95th percentile is 1.5 times the usual one.',
        ),
        errors: optional(
          z.strictObject({
            objective: required(integer(1, 100), 'Percentage of failed calls that is still acceptable.'),
          }),
          'Shrink when the target fails more often than this: with 429, a status from 500, or no answer. Absent: 5 %.',
        ),
      }),
      'targets',
      1,
    ),
    'What is watched.',
  ),
  minPercent: defaulted(integer(1, 100), 5, 'The limits never shrink below this percentage.'),
  mode: optional(
    mode,
    'Shadow leaves the limits as written, and reports how far they would have shrunk.',
    "the policy's `mode`",
  ),
});

const restrictedCall = z.strictObject({
  tools: required(globs(1), 'Tool names, as in `restrictedTools`.'),
  when: required(
    expression,
    'CEL expression over `call`: see [Expressions](#expressions). The call is denied where it is true or cannot be evaluated, ' +
      'such as where it reads arguments that are missing or unreadable.',
  ),
});

const approvalRule = z.strictObject({
  tools: required(globs(1), 'Tool names, as in `restrictedTools`.'),
  when: optional(
    expression,
    'CEL expression over `call`: see [Expressions](#expressions). A person is asked where it is true or cannot be evaluated.',
    'every call',
  ),
});

const sessions = z.strictObject({
  maxSubagentDepth: optional(
    integer(0, 32),
    'Calls of subagents deeper than this are denied. 0 allows no subagents, 1 only those that the main agent starts. It holds for clients that name their subagents.',
  ),
  maxAge: optional(
    duration,
    'New calls of a session are denied this long after its first call, pauses included; from 1s to 744h. Calls that run are not ended.',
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
    'A call that has not ended after this time is answered with a task, from 0s (at once) to 1h. `Prefer: wait=N` of the caller ' +
      'replaces it. Of several rules for a tool the shortest holds.',
  ),
  resultTTL: defaulted(
    duration,
    '1h',
    'How long a task and its result are kept after its end, from 1s to 24h; also the longest that a task waits for its limits. ' +
      'Of several rules for a tool the longest holds.',
  ),
});

const stop = z.strictObject({
  agent: optional(glob, 'The name of the agent.'),
  user: optional(glob, 'The user, verified or only named by the caller; `unknown` for calls that name none.'),
  session: optional(glob, 'The session, as the caller names it, whoever its user is.'),
  tool: optional(
    glob,
    'Only calls of this tool are stopped, wherever it runs; model calls go on. Names match as in `restrictedTools`, and `*` is every ' +
      'tool, inside the agent too. One that already runs inside the agent is not ended.',
  ),
  allCalls: optional(
    z.boolean({ error: 'true' }),
    'Write true to stop all calls of the agents that this policy selects. A stop has either this, or one or more of the four fields ' +
      'above, which must all match.',
  ),
  until: optional(
    text(
      'a time with its zone, such as 2027-01-31T18:00:00Z',
      35,
      /^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]{1,9})?(Z|[+-][0-9]{2}:[0-9]{2})$/,
    ).check(z.meta({ title: 'time' })),
    'When the stop ends by itself, in RFC 3339, by the clock of each sidecar. From then on the entry does nothing, and may stay.',
    'no end',
  ),
  reason: optional(
    // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it excludes.
    text('one line of text', MAX_REASON_LENGTH, /^[^\x00-\x1f\x7f]+$/).check(z.meta({ title: 'text' })),
    `Told to the agent with each denial; at most ${MAX_REASON_LENGTH} characters.`,
  ),
});

const anomaly = z.strictObject({
  action: defaulted(
    z.literal(['None', 'Alert', 'Throttle', 'Quarantine', 'Off', false]),
    'None',
    'With `Alert` people are told; `Throttle` also slows the agent down, `Quarantine` also stops it. `Off` means `None`, and so does the `false` ' +
      'that kubectl makes of it.',
  ),
});

const requirement = z.strictObject({
  key: required(labelKey, 'The label that is looked at.'),
  operator: required(
    z.enum(['In', 'NotIn', 'Exists', 'DoesNotExist']),
    'What must hold of it; NotIn also holds where the label is absent.',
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
    'Further requirements on labels, which must all hold too.',
  ),
});

const spec = z.strictObject({
  selector: nested(
    selector,
    'The agents that are governed, by the labels of their pods (`--label`); absent: every agent.',
  ),
  mode: defaulted(mode, 'Enforce', 'Enforce refuses; Shadow decides and records, and never refuses.'),
  priority: defaulted(
    z.enum(['Critical', 'High', 'Normal', 'Low', 'Background']),
    'Normal',
    'How much its agents get of a shared limit that is full, beside others: see [Priorities](#priorities).',
  ),
  failureMode: defaulted(
    z.enum(['Closed', 'Share', 'Open']),
    'Share',
    'What becomes of calls under a shared limit while no control replica answers for it. Closed: each sidecar lives on its part ' +
      'of a rate or budget, and refuses calls under other limits. Share: the same, and a sidecar may owe for one call where little ' +
      'was used. Open: every sidecar enforces the whole limit for itself, so that all together may use it as many times as there ' +
      'are sidecars. Budgets and restrictedTools are always Closed.',
  ),
  limits: optional(
    list(limit, 'limits', 1),
    'The limits. Each one that matches a call must pass. A policy has one or more of limits, rules on tools and stops.',
  ),
  restrictedTools: defaulted(
    globs(0),
    [],
    'Tools that are denied, wherever they run; a bare `*` leaves out tools inside the agent unless `governAgentTools` is All. Letter case ' +
      'is ignored. An MCP tool matches with and without `mcp__SERVER__`, an HTTP call by any path segment behind `/upstream/NAME`.',
  ),
  restrictedCalls: optional(
    list(restrictedCall, 'rules', 1),
    'Tools that are denied under a condition, such as one on their arguments. One rule that matches is enough. Example: [Tools](#tools).',
  ),
  requireApproval: optional(
    list(approvalRule, 'rules', 1),
    'Tool calls that wait until a person allows them, each by itself. One rule that matches is enough. What is restricted stays denied. Example: [Approvals](#approvals).',
  ),
  restrictedActions: optional(
    list(z.enum(ACTIONS), 'actions', 1, ACTIONS.length).check(distinct),
    'Ready-made sets of calls that are denied: tools with the usual names for the action, and calls of shell tools whose command ' +
      'does it. See [Actions](#actions). It is no sandbox: a script can do the same unseen.',
  ),
  allowedTools: optional(
    globs(0),
    'Denies every other tool that is called over MCP, HTTP or gRPC; other tools inside the agent, such as Bash, only with ' +
      '`governAgentTools: All`. [] lists none. Letter case is ignored. An HTTP call matches by its first path segment behind ' +
      '`/upstream/NAME`, decoded and without its `;parameters`: so `mcp` allows all tools of every server at `/upstream/NAME/mcp`. ' +
      'An MCP tool also matches by its name, with and without `mcp__SERVER__`. What is restricted stays denied.',
    'all tools',
  ),
  governAgentTools: optional(
    z.enum(['Named', 'All']),
    'Which tools inside the agent this policy governs. These are seen only in the answer of a model: Bash, Read, functions, MCP servers ' +
      'that do not pass the sidecar, and the web search of a provider. Named: only those that `restrictedTools`, `restrictedCalls`, ' +
      '`restrictedActions` or `match.tools` name; a glob of only `*` and `?` names none. All is stricter: `allowedTools`, such globs, and ' +
      'limits with unit ToolCalls, `kinds: [Tool]` or `per: [tool]` hold for them too. Limits in units other than ToolCalls and Requests ' +
      'never count them. Calls that reach the sidecar over MCP, HTTP or gRPC are under all rules.',
    '`Named`',
  ),
  hideRestrictedTools: defaulted(
    z.boolean({ error: 'true or false' }),
    false,
    'Takes the tools that this policy denies by name, by `allowedTools` too, out of the `tools` of model requests, so that the model does not ask for them. ' +
      'Tools that are denied only under a condition stay. When the list changes, prompts miss the cache of the provider once. Calls are denied with and without it.',
  ),
  stops: optional(
    list(stop, 'stops', 0),
    'Calls of the selected agents that are denied, whatever limits say; those on their way through the sidecar are ended. One entry ' +
      'that matches is enough. Remove it to resume, and write `[]` where none is left. An entry is not valid in mode Shadow. Example: [Stops](#stops).',
  ),
  adaptive: optional(
    adaptive,
    'Shrink the limits of a target that is hurting, and grow them back: see [Adaptive limits](#adaptive-limits).',
  ),
  longRunning: optional(
    list(longRunning, 'rules', 1),
    'Tools whose calls may be answered with a task (202 and an address to poll, see docs/tasks.md). Only for callers that ask for it, by ' +
      '`Prefer: respond-async` or MCP tasks; others wait for the result. Not in mode Shadow.',
  ),
  sessions: optional(sessions, 'Bounds on each session of the selected agents: see [Sessions](#sessions).'),
  anomaly: nested(anomaly, 'What to do about agents that run away: see [Runaways](#runaways).'),
});

const metadata = z.strictObject({
  name: required(subdomain, 'Name of the policy, unique in its namespace.'),
  namespace: optional(
    label,
    'The namespace whose agents are governed. For one process alone (`--policies`) it is only part of the name.',
    '`default`',
  ),
  labels: optional(labels, 'Labels of the policy itself.'),
  annotations: optional(annotations, 'Notes on the policy; not read.'),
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
    'Namespaces whose agents are governed, by their labels: `kubernetes.io/metadata.name` is the name ' +
      '(`--namespace`), others come from `--namespace-label`; absent: every namespace.',
  ),
});

const apiVersion = required(z.literal(API_VERSION), 'Version of this format.');
const aboutKind =
  'RateLimitPolicy has a namespace; ClusterRateLimitPolicy has none and is for the agents of many.';
const aboutMetadata = 'Name and place of the policy.';
const aboutSpec = 'What is limited, and how.';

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

/** The shape of each kind. Rules across fields are not part of it. */
export const DESCRIPTIONS = {
  RateLimitPolicy: namespacedPolicy,
  ClusterRateLimitPolicy: clusterPolicy,
} as const;

/** A policy of one namespace as people write it. */
export type RawPolicy = z.input<typeof namespacedPolicy>;

/** A policy of the right shape with all fixed defaults filled in; `kind` tells which. */
export type FilledPolicy = z.output<typeof namespacedPolicy> | z.output<typeof clusterPolicy>;
export type FilledSelector = FilledPolicy['spec']['selector'];
export type FilledLimit = NonNullable<FilledPolicy['spec']['limits']>[number];
