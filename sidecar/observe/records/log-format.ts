// Formats decision log lines. It builds the JSON by hand, because this runs twice per call and JSON.stringify is
// slower.

import type { CallKeys, CustomValues } from '../../../core/call/call.ts';
import { toRecordedValues } from '../../../core/call/custom-parts.ts';
import { rememberLast } from '../../../core/common/remember-last.ts';
import { policyLabel, type Violation } from '../../../core/denial/denial.ts';
import { deniedRouteOf } from '../../../core/denial/route.ts';
import { burstOf, waitCausesOf } from '../../../core/denial/violation.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import type { DecisionRecord, SettlementRecord } from './log-line.ts';

/** Callers choose their user and session names, so the names are truncated to a length that is still recognizable. */
const MAX_CALLER_TEXT = 64;
const MAX_NAME = 128;
const MAX_LIMITS = 8;
const MAX_KEYS = 24;
const MAX_CACHED = 1_000;

/**
 * Formats one text field, such as `,"agent":"reviewer"`, and caches it by value. Most calls of a sidecar carry the same
 * few names, and a lookup costs a third as much as checking every character.
 */
class TextField {
  readonly #head: string;
  readonly #maxLength: number;
  readonly #known = new Map<string, string>();

  constructor(name: string, maxLength: number) {
    this.#head = `,"${name}":`;
    this.#maxLength = maxLength;
  }

  of(value: string): string {
    const known = this.#known.get(value);
    if (known !== undefined) return known;
    // `join` produces one flat string. With `+`, every line would retain both pieces in memory.
    const field = [this.#head, JSON.stringify(toPrintable(value, this.#maxLength))].join('');
    // Callers may send a new user with every call, so both the number of cache entries and their length are bounded.
    if (this.#known.size >= MAX_CACHED) this.#known.clear();
    if (value.length <= this.#maxLength) this.#known.set(value, field);
    return field;
  }
}

/** Formats the lines of one decision log. */
export class LogFormat {
  readonly #tenant = new TextField('tenant', MAX_NAME);
  readonly #agent = new TextField('agent', MAX_NAME);
  readonly #user = new TextField('user', MAX_CALLER_TEXT);
  readonly #session = new TextField('session', MAX_CALLER_TEXT);
  readonly #pod = new TextField('pod', MAX_NAME);
  readonly #upstream = new TextField('upstream', MAX_NAME);
  readonly #model = new TextField('model', MAX_NAME);
  readonly #tool = new TextField('tool', MAX_NAME);
  readonly #namespace = new TextField('namespace', MAX_NAME);
  readonly #forbidder = new TextField('policy', 2 * MAX_NAME);
  readonly #detail = new TextField('detail', 2 * MAX_NAME);
  readonly #route = new TextField('route', 2 * MAX_NAME);
  readonly #host = new TextField('host', 2 * MAX_NAME);
  readonly #policy = new TextField('policy', MAX_NAME);
  readonly #limit = new TextField('limit', MAX_NAME);
  // Cache these groups of fields, because they are usually the same as in the previous line and each concatenation
  // costs time.
  readonly #callerPart = rememberLast((tenant: string, agent: string, user: string, isVerified: boolean) =>
    [
      this.#tenant.of(tenant),
      this.#agent.of(agent),
      this.#user.of(user),
      ',"userVerified":',
      isVerified,
    ].join(''),
  );
  readonly #targetPart = rememberLast((session: string, pod: string, kind: string, upstream: string) =>
    [this.#session.of(session), this.#pod.of(pod), `,"kind":"${kind}"`, this.#upstream.of(upstream)].join(''),
  );
  readonly #keysPart = rememberLast(keysField);
  readonly #namePart = rememberLast((revision: number, namespace: string, policy: string, limit: string) =>
    [
      '{"revision":',
      number(revision),
      this.#namespace.of(namespace),
      this.#policy.of(policy),
      this.#limit.of(limit),
    ].join(''),
  );
  readonly #shapePart = rememberLast(
    (unit: string, per: readonly string[], quota: number, windowSeconds: number) =>
      [
        `,"unit":"${unit}","per":"${per.join(',')}"`,
        `,"quota":${number(quota)},"windowSeconds":${number(windowSeconds)}`,
      ].join(''),
  );

  /** Formats a decision line, including its line break. The line is at most 16 KiB, or 32 KiB with custom key parts. */
  decision(decision: DecisionRecord): string {
    const { call, denial } = decision;
    return (
      `{"event":"decision","id":"${decision.id}","ts":${number(decision.wallMs)}` +
      `,"revision":${number(decision.revision)},"outcome":"${decision.outcome}"` +
      this.#denial(decision) +
      this.#callerPart(call.tenant, call.agent, call.user, call.userVerified) +
      this.#targetPart(call.session, call.pod, call.kind, call.upstream) +
      this.#model.of(call.model) +
      this.#tool.of(call.tool) +
      (call.keys === undefined ? '' : this.#keysPart(call.keys, denial?.violations[0]?.members)) +
      (call.isFromModel === true ? ',"fromModel":true' : '') +
      priorities(decision) +
      (decision.modelChange === undefined ? '' : `,"modelChange":${JSON.stringify(decision.modelChange)}`) +
      (decision.budgetNote === undefined ? '' : `,"budgetNote":${JSON.stringify(decision.budgetNote)}`) +
      waitAndCapFields(decision) +
      `,"limits":[${this.#limits(denial?.violations, decision.tightest)}]` +
      lineEnd(call)
    );
  }

  #denial({ call, denial, waited: { heldFor } }: DecisionRecord): string {
    if (denial === undefined && heldFor !== undefined)
      return `,"class":"","reason":""${this.#forbidder.of(policyLabel(heldFor.policy))}${this.#detail.of(heldFor.detail)}`;
    if (denial === undefined) return ',"class":"","reason":"","policy":""';
    const forbidder =
      denial.policy === undefined
        ? this.#forbidder.of('') + (denial.detail === '' ? '' : this.#detail.of(denial.detail))
        : this.#forbidder.of(policyLabel(denial.policy)) + this.#detail.of(denial.detail);
    const route = deniedRouteOf(call, denial.reason);
    const place = (route ? this.#route.of(route) : '') + (denial.host ? this.#host.of(denial.host) : '');
    return `,"class":"${denial.class}","reason":"${denial.reason}"${forbidder}${place}`;
  }

  #limits(violations: readonly Violation[] | undefined, tightest: Violation | undefined): string {
    if (violations === undefined) return tightest === undefined ? '' : this.#limitLine(tightest);
    let limits = '';
    for (const violation of violations.slice(0, MAX_LIMITS)) {
      limits += (limits === '' ? '' : ',') + this.#limitLine(violation, denialFields(violation));
    }
    return limits;
  }

  #limitLine(violation: Violation, more = ''): string {
    const { policy } = violation;
    // Hide the remaining amount of an argument sum, because the difference between two lines would reveal an argument.
    const remaining = violation.unit === 'ArgumentSum' ? 0 : violation.remaining;
    return (
      this.#namePart(policy.revision, policy.namespace ?? '', policy.name, violation.limit) +
      this.#shapePart(violation.unit, violation.per, violation.quota, violation.windowSeconds) +
      `,"period":"${violation.period ?? ''}","remaining":${number(remaining)},"requested":${number(violation.requested)}${more}}`
    );
  }

  /** The line of a settlement, with its line break. */
  settlement(settlement: SettlementRecord): string {
    const { usage } = settlement;
    return (
      `{"event":"settle","id":"${settlement.id}","ts":${number(settlement.wallMs)}` +
      `,"outcome":"${settlement.outcome}","status":${number(settlement.status)}` +
      `,"reason":"${settlement.reason ?? ''}"` +
      (settlement.host === undefined ? '' : this.#host.of(settlement.host)) +
      `,"inputTokens":${number(usage.inputTokens)},"cacheReadTokens":${number(usage.cacheReadTokens)}` +
      `,"cacheWriteTokens":${number(usage.cacheWriteTokens)},"outputTokens":${number(usage.outputTokens)}` +
      `,"costMicros":${number(settlement.costMicros)}` +
      (settlement.estimated ? ',"estimated":true' : ',"estimated":false') +
      (settlement.cut === true ? ',"cut":true' : ',"cut":false') +
      `,"durationMs":${number(settlement.durationMs)},"origin":"${settlement.origin}"` +
      (settlement.isCostUnknown ? ',"costUnknown":true' : '') +
      (settlement.isFree ? ',"free":true' : '') +
      lineEnd(settlement)
    );
  }
}

function keysField(keys: CallKeys, members: CustomValues | undefined): string {
  const kept = Object.entries(toRecordedValues(keys, members)).slice(0, MAX_KEYS);
  const fields = kept.map(
    ([part, value]) => `"${part}":${JSON.stringify(toPrintable(value, MAX_CALLER_TEXT))}`,
  );
  return `,"keys":{${fields.join()}}`;
}

function priorities({ priorities: given }: DecisionRecord): string {
  if (given === undefined || (given.namespace === 'Normal' && given.cluster === 'Normal')) return '';
  return `,"priorities":{"namespace":"${given.namespace}","cluster":"${given.cluster}"}`;
}

/** Formats the optional fields of a limit. They appear only if the limit is part of a denial. */
function denialFields(violation: Violation): string {
  const fields = JSON.stringify({ burst: burstOf(violation), ...waitCausesOf(violation) }).slice(1, -1);
  return fields === '' ? '' : `,${fields}`;
}

/** Formats the wait times and the output cap. It has a fast path, because for most calls all of these fields are 0. */
function waitAndCapFields({ denial, waited: { heldMs, askedMs }, outputCap = 0 }: DecisionRecord): string {
  const waitMs = denial?.waitMs ?? 0;
  if (waitMs === 0 && heldMs === 0 && askedMs === 0 && outputCap === 0)
    return ',"waitMs":0,"heldMs":0,"askedMs":0,"outputCap":0';
  return `,"waitMs":${number(waitMs)},"heldMs":${number(heldMs)},"askedMs":${number(askedMs)},"outputCap":${number(outputCap)}`;
}

/** NaN or infinity would make the line invalid JSON. They are written as -1, which no real amount can be. */
function number(value: number): string | number {
  return Number.isFinite(value) ? value : -1;
}

/** The marks of a line's dollars, and its closing brace. */
function lineEnd({
  isPriceGuessed,
  isSubscription,
}: Pick<SettlementRecord, 'isPriceGuessed' | 'isSubscription'>): string {
  const end = isSubscription ? ',"subscription":true}\n' : '}\n';
  return isPriceGuessed ? `,"priceGuessed":true${end}` : end;
}
