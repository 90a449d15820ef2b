// Terminal messages about held, denied and failed calls. Each limit, tool, route and host is reported at most once a
// minute.

import { UNKNOWN } from '../../../core/call/call.ts';
import { toDuration } from '../../../core/common/duration.ts';
import { limitName } from '../../../core/denial/violation.ts';
import { describeAmount } from '../../../core/page/amount-words.ts';
import { type CauseFacts, describeCause } from '../../../core/page/denial-cause.ts';
import { describeTime } from '../../../core/page/sentences.ts';
import { localTimeZone } from '../../../lib/runtime/clock.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import type { LimitedCall } from '../../../sidecar/call/host-program.ts';
import { toPlainName } from '../../../sidecar/protocol/tool-calls/notice.ts';
import type { SavedDecisions } from '../../machine/saved-decisions.ts';
import { describeBudgetNote } from '../../terminal/budget-note-words.ts';
import { CHECK_CONNECTION } from '../../terminal/check-connection.ts';
import { withLocalEnds } from '../../terminal/local-time.ts';
import { describeModelChange } from '../../terminal/model-change-words.ts';

const EVERY_MS = 60_000;

/** Maximum tools, routes or hosts that are reported in one minute. Clients choose these names. */
const MAX_NAMES = 10;

const MAX_CAUSE = 1_024;

/** Clients are instructed not to retry if the wait is this long or longer. */
const MAX_RETRY_WAIT_MS = 60_000;

/** Shorter holds are not reported. */
const MIN_HOLD_MS = 1_000;

/** Reports the held, denied and failed calls of one run, and saves their decisions for `flyball explain`. */
export class LimitNotes {
  readonly #say: (text: string) => void;
  readonly #saved: SavedDecisions;
  readonly #limits = new RecentNames();
  readonly #tools = new RecentNames(MAX_NAMES);
  readonly #routes = new RecentNames(MAX_NAMES);
  readonly #hosts = new RecentNames(MAX_NAMES);
  /** The fallback models that have been reported. Each is reported once per budget. */
  readonly #namedModels = new Set<string>();
  readonly #namedNotes = new Set<string>();

  constructor(say: (text: string) => void, saved: SavedDecisions) {
    this.#say = say;
    this.#saved = saved;
  }

  limited(call: LimitedCall): void {
    this.#saved.keep(call.id);
    const { cause } = call;
    // The approval request was already announced when it was opened.
    if (cause?.reason === 'APPROVAL_PENDING') return;
    const explain = `flyball explain ${call.id}`;
    for (const each of [this.#nameModel(call), this.#nameNote(call), this.#nameHold(call)])
      if (each !== undefined) this.#say(`flyball: ${call.agent} ${each}; ${explain}\n`);
    if (cause === undefined || !this.#isNews(call, cause)) return;
    const why = toPrintable(withLocalEnds(describeCause(cause)) + describeRest(cause), MAX_CAUSE);
    if (cause.host === undefined)
      this.#say(`flyball: ${call.agent} ${describeDenial(call, cause)}. ${why} See ${explain}\n`);
    else this.#say(`flyball: a call from ${call.agent} failed. ${why} ${CHECK_CONNECTION}\n`);
  }

  #nameModel({ modelChange: change, outcome }: LimitedCall): string | undefined {
    if (change === undefined || outcome === 'deny') return undefined;
    const name = `${change.policy} ${change.limit} ${change.to} ${change.isShadow}`;
    if (this.#namedModels.has(name)) return undefined;
    this.#namedModels.add(name);
    return describeModelChange(change);
  }

  /**
   * Describes the budget note that was sent to a model. Each outcome is reported once per budget. After a note is
   * withdrawn, the outcomes can be reported again.
   */
  #nameNote({ budgetNote: note }: LimitedCall): string | undefined {
    if (note === undefined) return undefined;
    const name = `${note.policy} ${note.limit} ${note.outcome}`;
    if (this.#namedNotes.has(name)) return undefined;
    if (note.outcome === 'resumed') this.#namedNotes.clear();
    if (note.outcome === 'told') this.#namedNotes.delete(`${note.policy} ${note.limit} resumed`);
    this.#namedNotes.add(name);
    return describeBudgetNote(note);
  }

  #nameHold({ outcome, heldMs, heldFor, binding, wallMs }: LimitedCall): string | undefined {
    if (outcome !== 'hold' || heldMs < MIN_HOLD_MS) return undefined;
    const name = heldFor?.isPlanCeiling ? 'its plan to reset' : nameOf(binding);
    return this.#limits.add(name, wallMs) ? `waited ${toDuration(heldMs)} for ${name}` : undefined;
  }

  #isNews({ tool, binding, wallMs, waitMs }: LimitedCall, { reason, host, route }: CauseFacts): boolean {
    if (host !== undefined) return this.#hosts.add(host, wallMs);
    if (route !== undefined) return this.#routes.add(route, wallMs);
    if (reason === 'TOOL_RESTRICTED' && tool !== UNKNOWN) return this.#tools.add(tool, wallMs);
    // A short wait and a hold are the same news, but a limit's other denials are not.
    const isWait = waitMs > 0 && waitMs < MAX_RETRY_WAIT_MS;
    return this.#limits.add(isWait ? nameOf(binding) : `${nameOf(binding)} ${reason}`, wallMs);
  }
}

/** The names that were reported in the last minute. */
class RecentNames {
  readonly #atMs = new Map<string, number>();
  readonly #maxNames: number;

  constructor(maxNames = Number.POSITIVE_INFINITY) {
    this.#maxNames = maxNames;
  }

  /** Adds the name and returns true, unless it is already there or there is no room. */
  add(name: string, wallMs: number): boolean {
    for (const [each, atMs] of this.#atMs) if (wallMs - atMs >= EVERY_MS) this.#atMs.delete(each);
    if (this.#atMs.has(name) || this.#atMs.size >= this.#maxNames) return false;
    this.#atMs.set(name, wallMs);
    return true;
  }
}

/** Says what happened to a denied call, but not why. */
function describeDenial({ waitMs, wallMs, tool }: LimitedCall, { reason }: CauseFacts): string {
  if (reason === 'TOOL_RESTRICTED' && tool !== UNKNOWN)
    return `was denied the tool ${toPlainName(tool)} (${reason})`;
  if (waitMs === 0) return `was denied (${reason})`;
  if (waitMs < MAX_RETRY_WAIT_MS) return `must wait ${toDuration(waitMs)}`;
  const denied = `was denied for ${toDuration(waitMs)}`;
  // The cause of this denial names its own time.
  if (reason === 'PLAN_CEILING_REACHED') return denied;
  return `${denied}, until ${describeTime(wallMs + waitMs, { wallMs, timeZone: localTimeZone() })}`;
}

/** Explains why a budget that is not empty denied a call. Returns '' for any other denial. */
function describeRest({ reason, violation }: CauseFacts): string {
  if (reason !== 'BUDGET_EXHAUSTED' || violation === undefined) return '';
  const { unit, remaining, requested } = violation;
  if (remaining === 0 || remaining >= requested) return '';
  const amount = (steps: number): string => describeAmount(unit, steps, [remaining, requested]);
  return ` It needed about ${amount(requested)}, with ${amount(remaining)} left.`;
}

/** Returns the name of the limit or policy that decided a call, or of Flyball itself. */
function nameOf(binding: LimitedCall['binding']): string {
  if (binding === undefined) return 'flyball';
  const { policy, limit } = binding;
  return limit === undefined ? policy.name : limitName(policy.name, limit);
}
