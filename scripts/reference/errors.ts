// The tables of docs/reference/errors.md about denials. Statuses, headers and bodies come from real denial responses.

import {
  DENY_CLASSES,
  type Denial,
  type DenyClass,
  REASONS,
  type Reason,
  type Violation,
} from '../../core/denial/denial.ts';
import { DENY_CLASS_RULES, executedOf, mayCarry, REASON_RULES } from '../../core/denial/deny-class.ts';
import { toMessage } from '../../core/denial/message.ts';
import * as anthropic from '../../sidecar/protocol/anthropic/denial-response.ts';
import * as bedrock from '../../sidecar/protocol/bedrock/denial-response.ts';
import * as gemini from '../../sidecar/protocol/gemini/denial-response.ts';
import * as http from '../../sidecar/protocol/http/denial-response.ts';
import * as openai from '../../sidecar/protocol/openai/denial-response.ts';
import type { DenialContext, HttpResponse } from '../../sidecar/protocol/protocol.ts';
import { code, type Sections, table, unique } from './markdown.ts';

/** When a call gets each class, and whether the caller should send it again. */
const ADVICE: Readonly<Record<DenyClass, readonly [when: string, retry: string]>> = {
  THROTTLED: ['the wait is at most 59 s', 'Yes, after `Retry-After`. Most SDKs do that by themselves.'],
  DEFERRED: ['the wait is longer than 59 s', 'Only after `Retry-After`. Until then, do other work or stop.'],
  EXHAUSTED: ['the limit is used up, and has no reset time', 'No. A person must raise or reset the limit.'],
  TOO_LARGE: ['the call is larger than the limit can ever allow', 'Only with a smaller call.'],
  FORBIDDEN: ['the call is never allowed, whatever the usage', 'No.'],
  INVALID: ['the request is invalid, or cannot be governed', 'Only with a corrected request.'],
  UNAUTHENTICATED: ['a required identity is missing or contradictory', 'Only with a corrected identity.'],
  UPSTREAM_FAILED: [
    'the upstream was unavailable, or failed before responding',
    'Yes, with a backoff of your own. The call may have run, unless `executed` is `false`.',
  ],
  UNAVAILABLE: ['no call can be allowed at the moment', 'Yes, after `Retry-After`.'],
};

/** Fuller explanations of the reasons whose run-time message assumes context that the page does not give. */
const EXPLANATIONS: Readonly<Partial<Record<Reason, string>>> = {
  LOOPING: 'The agent kept retrying a denied call too early, so Flyball denies that call for a while.',
  PACE_EXCEEDED:
    'A budget with a [`pace`](../guides/make-a-budget-last.md#pace) is being spent faster than that pace allows.',
  APPROVAL_DENIED:
    'An approver denied the tool call. Flyball also denies it if nobody can approve it, or if its ' +
    'arguments cannot be shown to an approver.',
  COST_NOT_BOUNDED:
    "Flyball cannot determine the call's maximum usage. Examples are a web search under a strict limit, " +
    'and model-written code that calls a tool in a loop, if that tool has a limit or needs approval.',
  STATE_NOT_SAVED:
    'Flyball cannot save or read a record that the call depends on, such as the usage of a ' +
    '[saved limit](../explanation/limits.md#saved-usage). The disk may be full, or a state file may be lost.',
  STOPPED: 'A [stop](../guides/stops-and-runaways.md) applies to the call.',
  ARGUMENT_NOT_SUMMED:
    'A limit adds up the values of a tool argument. In this call, the value is missing, negative or not a number.',
  TOO_MANY_TASKS: 'There are too many [tasks](api.md#tasks), or too many requests are waiting for them.',
  PLAN_CEILING_REACHED:
    'Usage of your [subscription plan](../guides/subscription.md) has reached the percentage that a policy allows.',
  ROUTE_NOT_ALLOWED:
    'The API key that the sidecar or the gateway holds may not be used on this route, or lacks a permission for it at the provider.',
  ACCOUNT_NOT_ALLOWED:
    'The request comes from [another account on the machine](../guides/shared-machine.md).',
  OBJECT_NOT_OWNED: 'Another user of the gateway owns the file or other object that the request refers to.',
  OWNERS_UNAVAILABLE:
    'The gateway cannot look up or record which user owns a file or other object at the provider.',
  TABLE_FULL:
    'The call needs a new record in a [table that is full](bounds.md). The message says how to make room.',
  UPSTREAM_KEY_REJECTED:
    "The upstream rejected the gateway's API key. The token that the caller sent to the gateway is valid.",
};

const CONTEXT: DenialContext = {
  decisionId: '01KATZ3Q6V7N2M5R8T0W4X1Y3B',
  wallClockMs: Date.UTC(2026, 10, 24, 16),
  attempt: 1,
};

const OUTPUT: Violation = {
  policy: { namespace: 'agents', name: 'code-review', revision: 7 },
  limit: 'output',
  unit: 'OutputTokens',
  per: ['user'],
  quota: 50_000,
  windowSeconds: 60,
  remaining: 200,
  requested: 900,
};

const DOLLARS: Violation = {
  ...OUTPUT,
  limit: 'dollars',
  unit: 'USD',
  quota: 25_000_000,
  windowSeconds: 86_400,
  remaining: 120_000,
  requested: 451_500,
};

function renderClasses(): string {
  return table(
    ['class', 'when', 'retry?', 'HTTP', 'Retry-After', 'action'],
    DENY_CLASSES.map((denyClass) => [
      denyClass,
      ...ADVICE[denyClass],
      statuses(denyClass, http.toDenialResponse),
      waitWords(denyClass),
      code(DENY_CLASS_RULES[denyClass].action),
    ]),
  );
}

function waitWords(denyClass: DenyClass): string {
  const rule = DENY_CLASS_RULES[denyClass].retryAfter;
  if (rule.kind === 'none') return 'none';
  const bounds = rule.minMs < 1000 ? 'whole seconds' : `${rule.minMs / 1000} to ${rule.maxMs / 1000} s`;
  return rule.inMs ? `${bounds} (also sent as \`retry-after-ms\`)` : bounds;
}

/** Returns all HTTP statuses used by the reasons in a denial class. */
function statuses(denyClass: DenyClass, toDenialResponse: typeof http.toDenialResponse): string {
  const all = REASONS.filter((reason) => mayCarry(denyClass, reason)).map(
    (reason) => toDenialResponse({ ...EXAMPLES[denyClass], reason }, CONTEXT).status,
  );
  return unique(all).join(' / ');
}

function renderDialects(): string {
  return table(
    [
      'class',
      'OpenAI: status, `type`, `code`',
      'Anthropic: status, `type`',
      'Gemini: status, `status`',
      'Bedrock: status, exception',
      'plain HTTP: status, `type`',
      'gRPC',
      '`x-should-retry`',
    ],
    DENY_CLASSES.map((denyClass) => {
      const denial = EXAMPLES[denyClass];
      const inOpenai = bodyOf(openai.toDenialResponse(denial, CONTEXT)).error;
      const inAnthropic = bodyOf(anthropic.toDenialResponse(denial, CONTEXT)).error;
      const inGemini = bodyOf(gemini.toDenialResponse(denial, CONTEXT)).error;
      const inBedrock = bodyOf(bedrock.toDenialResponse(denial, CONTEXT)).error;
      const inHttp = bodyOf(http.toDenialResponse(denial, CONTEXT));
      return [
        denyClass,
        `${statuses(denyClass, openai.toDenialResponse)} \`${inOpenai?.type}\` \`${inOpenai?.code}\``,
        `${statuses(denyClass, anthropic.toDenialResponse)} \`${inAnthropic?.type}\``,
        `${statuses(denyClass, gemini.toDenialResponse)} \`${inGemini?.status}\``,
        `${statuses(denyClass, bedrock.toDenialResponse)} \`${inBedrock?.type}\``,
        `${statuses(denyClass, http.toDenialResponse)} \`${inHttp.type?.replace(/^.*#/, '…#')}\``,
        code(DENY_CLASS_RULES[denyClass].grpcCode),
        DENY_CLASS_RULES[denyClass].shouldRetry,
      ];
    }),
  );
}

type Body = {
  readonly type?: string;
  readonly error?: { readonly type: string; readonly code?: string; readonly status?: string };
};

function bodyOf(answer: HttpResponse): Body {
  return JSON.parse(answer.body);
}

function renderReasons(): string {
  return table(
    ['reason', 'classes', 'meaning', 'executed'],
    REASONS.map((reason) => [
      code(reason),
      REASON_RULES[reason].classes.join(', '),
      EXPLANATIONS[reason] ?? REASON_RULES[reason].meaning,
      executedOf({ reason }) === false ? 'no' : 'not known',
    ]),
  );
}

function renderTexts(): string {
  return table(
    ['class', 'text'],
    DENY_CLASSES.map((denyClass) => [denyClass, toMessage(EXAMPLES[denyClass])]),
  );
}

function renderAnswer({ status, headers, body }: HttpResponse): string {
  const head = [`HTTP/1.1 ${status}`, ...headers.map(([name, value]) => `${name}: ${value}`)];
  // Print each innermost object on one line.
  const json = JSON.stringify(JSON.parse(body), null, 2).replace(/\{[^{}]*\}/g, (object) =>
    object.replace(/\n */g, ' '),
  );
  return ['```http', ...head, '', json, '```'].join('\n');
}

/** A typical denial of each class. */
const EXAMPLES: Readonly<Record<DenyClass, Denial>> = {
  THROTTLED: example('THROTTLED', 'TOKEN_RATE_EXCEEDED', [OUTPUT], 3141),
  DEFERRED: example('DEFERRED', 'SPEND_RATE_EXCEEDED', [DOLLARS], 7_412_345),
  EXHAUSTED: example('EXHAUSTED', 'BUDGET_EXHAUSTED', [
    { ...DOLLARS, limit: 'budget', windowSeconds: 0, period: 'Total' },
  ]),
  TOO_LARGE: example('TOO_LARGE', 'REQUEST_EXCEEDS_LIMIT', [
    { ...OUTPUT, requested: 60_000, maxPerCall: 10_000 },
  ]),
  FORBIDDEN: example('FORBIDDEN', 'LIMIT_IS_ZERO', [{ ...OUTPUT, quota: 0, remaining: 0 }]),
  INVALID: example('INVALID', 'MALFORMED_REQUEST'),
  UNAUTHENTICATED: example('UNAUTHENTICATED', 'IDENTITY_INVALID'),
  UPSTREAM_FAILED: example('UPSTREAM_FAILED', 'UPSTREAM_UNREACHABLE'),
  UNAVAILABLE: example('UNAVAILABLE', 'POLICIES_MISSING', [], 2500),
};

function example(
  denyClass: DenyClass,
  reason: Reason,
  violations: readonly Violation[] = [],
  waitMs = 0,
): Denial {
  return { class: denyClass, reason, waitMs, violations, detail: '' };
}

export const ERROR_SECTIONS: Sections = {
  classes: renderClasses(),
  reasons: renderReasons(),
  dialects: renderDialects(),
  texts: renderTexts(),
  example: renderAnswer(openai.toDenialResponse(EXAMPLES.THROTTLED, CONTEXT)),
};
