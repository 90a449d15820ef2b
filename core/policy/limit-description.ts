// Describes a limit, and the fields that it shares with the other rules of a policy. See description.ts.

import * as z from 'zod/mini';
import { CALL_KINDS, KEY_PARTS } from '../call/call.ts';
import { UNITS } from '../call/unit.ts';
import { PERIODS } from '../common/calendar.ts';
import {
  agentGlob,
  amount,
  byPart,
  customPart,
  defaulted,
  duration,
  glob,
  integer,
  keyPart,
  label,
  list,
  nested,
  optional,
  required,
  text,
  time,
} from './description-parts.ts';
import { MOST_CONCURRENT } from './policy.ts';
import { MAX_SOURCE_LENGTH } from './when/when.ts';

export const mode = z.enum(['Enforce', 'Shadow']);
export const distinct = z.meta({ uniqueItems: true });

/** A list of globs, at least one of which must match. Their order does not matter. */
export const globs = (min: number) => list(glob, 'globs', min).check(distinct);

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
    '`Always`',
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

export const expression = text('a CEL expression of at most 1024 characters', MAX_SOURCE_LENGTH, /\S/).check(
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

export const limit = z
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
