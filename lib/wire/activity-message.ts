// Encodes and validates the current activity of agents, which a sidecar sends to the replicas: `Activity` in
// control_service.proto.

import * as z from 'zod/mini';
import { MAX_OPEN } from '../../core/approvals/approval-books.ts';
import { type CustomPart, KEY_PARTS, MAX_ID_LENGTH } from '../../core/call/call.ts';
import { isCustomPart, parseCustomValues } from '../../core/call/custom-parts.ts';
import { UNITS } from '../../core/call/unit.ts';
import { PERIODS } from '../../core/common/calendar.ts';
import { REASONS } from '../../core/denial/denial.ts';
import { type AgentActivity, type LimitedDecision, MAX_CALLERS } from '../../core/page/agent-activity.ts';
import { namespaceOfPolicy } from '../../core/page/viewer-context.ts';
import { toPrintable } from '../runtime/printable.ts';
import { Problem } from '../runtime/problem.ts';
import { readJsonList } from './field.ts';

const MAX_REQUEST_ID = 64;
const MOST = { entries: 1_000, bytes: 2 ** 18 };

/** Maximum decisions per agent. */
export const MAX_DECISIONS = 50;

/**
 * Encodes `Activity.agents`. `decisions` is the total number of decisions to send. It is divided among the agents, and
 * each agent's newest decisions are kept. If there are too many agents, the longest-idle ones are omitted.
 */
export function toActivityText(all: readonly AgentActivity[], decisions: number): string {
  const lastMs = (each: AgentActivity): number => Math.max(each.lastAllowedMs, each.decisions[0]?.atMs ?? 0);
  const agents = all.toSorted((a, b) => b.heldCalls - a.heldCalls || lastMs(b) - lastMs(a));
  const limited = agents.filter((each) => each.decisions.length > 0).length;
  const share = Math.max(1, Math.floor(decisions / Math.max(1, limited)));
  for (let count = MOST.entries; ; count = Math.floor(0.7 * Math.min(count, agents.length))) {
    const text = JSON.stringify(
      agents
        .slice(0, count)
        .map(({ agent, lastAllowedMs, openCalls, heldCalls, waitsFor, callers = [], decisions: own }) => ({
          agent,
          lastAllowedMs,
          openCalls,
          heldCalls,
          waitsFor,
          // All callers in a sidecar have the same scopes.
          scopes: callers[0]?.scopes,
          callers: callers.map(({ scopes: _, ...caller }) => caller),
          decisions: own.slice(0, share),
        })),
    );
    if (Buffer.byteLength(text) <= MOST.bytes) return text;
  }
}

const printable = (most: number) =>
  z.pipe(
    z.string(),
    z.transform((text) => toPrintable(text, most)),
  );
const NAME = printable(MAX_ID_LENGTH);
const AMOUNT = z.number().check(z.gte(0), z.lte(Number.MAX_SAFE_INTEGER));
/** A timestamp. The upper bound is well below the largest time that a Date can represent. */
const TIME = z.number().check(z.gte(0), z.lte(10 ** 14));
const KEYS = z.optional(z.pipe(z.unknown(), z.transform(parseCustomValues)));

const VIOLATION = z.object({
  policy: z.pipe(
    z.object({ namespace: z.optional(NAME), name: NAME, revision: AMOUNT }),
    z.transform(({ namespace, name, revision }) => ({ namespace, name, revision })),
  ),
  limit: NAME,
  unit: z.enum(UNITS),
  per: z.array(
    z.union([
      z.enum(KEY_PARTS),
      z.custom<CustomPart>((part) => typeof part === 'string' && isCustomPart(part)),
    ]),
  ),
  quota: AMOUNT,
  windowSeconds: AMOUNT,
  remaining: AMOUNT,
  requested: AMOUNT,
  period: z.exactOptional(z.enum(PERIODS)),
  maxPerCall: z.exactOptional(AMOUNT),
  extra: z.exactOptional(AMOUNT),
});

const DECISION = z.object({
  id: NAME,
  atMs: TIME,
  outcome: z.enum(['deny', 'hold']),
  user: NAME,
  session: NAME,
  keys: KEYS,
  subject: NAME,
  reason: z.optional(z.enum(REASONS)),
  waitMs: TIME,
  policy: printable(2 * MAX_ID_LENGTH),
  limit: NAME,
  violation: z.optional(VIOLATION),
  detail: printable(2 * MAX_ID_LENGTH),
  route: z.optional(printable(2 * MAX_ID_LENGTH)),
});

const CALLER = z.object({
  agentAlias: z.optional(NAME),
  pod: z.optional(NAME),
  user: z.optional(NAME),
  isVerified: z.optional(z.boolean()),
  session: z.optional(NAME),
  keys: KEYS,
});

const AGENT = z.object({
  agent: NAME,
  lastAllowedMs: TIME,
  openCalls: AMOUNT,
  heldCalls: AMOUNT,
  waitsFor: z.optional(z.array(printable(MAX_REQUEST_ID)).check(z.maxLength(MAX_OPEN))),
  scopes: z.optional(z.array(printable(2 * MAX_ID_LENGTH))),
  callers: z.optional(z.array(CALLER).check(z.maxLength(MAX_CALLERS))),
  decisions: z.array(z.unknown()),
});

/**
 * Parses the agents of a sidecar in `namespace`. Skips decisions that this version cannot read, and whatever names a
 * policy of another namespace.
 *
 * @throws Problem (INVALID, TOO_LARGE) if validation fails.
 */
export function readActivity(text: string, namespace: string): AgentActivity[] {
  let left = MOST.entries + MAX_DECISIONS;
  return readJsonList('activity.agents', text, MOST).map((entry) => {
    const { data } = AGENT.safeParse(entry);
    if (data === undefined) throw new Problem('INVALID', 'activity.agents has an invalid entry');
    const given = data.decisions.slice(0, Math.min(left, MAX_DECISIONS));
    left -= given.length;
    const decisions = given.flatMap((decision) => DECISION.safeParse(decision).data ?? []);
    const { scopes: claimed, callers, ...agent } = data;
    const scopes =
      claimed &&
      [...new Set(claimed)]
        .filter((policy) => (namespaceOfPolicy(policy) ?? namespace) === namespace)
        .slice(0, MOST.entries);
    return {
      ...agent,
      namespace,
      callers: callers?.map((caller) => ({ ...caller, scopes })),
      decisions: decisions.filter((each) => belongsToNamespace(namespace, each)),
    };
  });
}

function belongsToNamespace(namespace: string, { policy, violation }: LimitedDecision): boolean {
  const owners = [policy.slice(0, Math.max(0, policy.lastIndexOf('/'))), violation?.policy.namespace ?? ''];
  return owners.every((owner) => owner === '' || owner === namespace);
}
