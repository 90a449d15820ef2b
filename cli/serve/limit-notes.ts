// Terminal messages about held and denied calls. Each limit and each restricted tool is reported at most once a minute.

import { UNKNOWN } from '../../core/call/call.ts';
import { limitName } from '../../core/denial/violation.ts';
import type { LimitedCall } from '../../sidecar/call/host-program.ts';
import { toPlainName } from '../../sidecar/protocol/tool-calls/notice.ts';
import { describeBudgetNote } from '../terminal/budget-note-words.ts';
import { toDuration } from '../terminal/duration.ts';
import { describeModelChange } from '../terminal/model-change-words.ts';
import type { SavedDecisions } from './saved-decisions.ts';

const EVERY_MS = 60_000;

/** Maximum tools that are reported in one minute. Tool names are client-supplied. */
const MAX_TOOLS = 10;

/** Clients are instructed not to retry if the wait is this long or longer. */
const MAX_RETRY_WAIT_MS = 60_000;

/** Shorter holds are not reported. */
const MIN_HOLD_MS = 1_000;

/** Reports the held and denied calls of one run, and saves their decisions for `flyball explain`. */
export class LimitNotes {
  readonly #say: (text: string) => void;
  readonly #saved: SavedDecisions;
  /** When each limit was last reported. */
  readonly #namedAtMs = new Map<string, number>();
  /** When each restricted tool was last reported. Entries expire after a minute. */
  readonly #toolNamedAtMs = new Map<string, number>();
  /** The fallback models that have been reported. Each is reported once per budget. */
  readonly #namedModels = new Set<string>();
  readonly #namedNotes = new Set<string>();

  constructor(say: (text: string) => void, saved: SavedDecisions) {
    this.#say = say;
    this.#saved = saved;
  }

  limited(call: LimitedCall): void {
    this.#saved.keep(call.id);
    // The approval request was already announced when it was opened.
    if (call.reason === 'APPROVAL_PENDING' && call.outcome === 'deny') return;
    const what =
      call.reason === 'TOOL_RESTRICTED' && call.tool !== UNKNOWN
        ? this.#nameTool(call)
        : this.#nameLimit(call);
    for (const each of [this.#nameModel(call), this.#nameNote(call), what])
      if (each !== undefined) this.#say(`flyball: ${call.agent} ${each}; flyball explain ${call.id}\n`);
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

  #nameLimit(call: LimitedCall): string | undefined {
    const cause = causeOf(call);
    if (call.wallMs - (this.#namedAtMs.get(cause) ?? 0) < EVERY_MS) return undefined;
    const what = describe(call, cause);
    if (what !== undefined) this.#namedAtMs.set(cause, call.wallMs);
    return what;
  }

  #nameTool(call: LimitedCall): string | undefined {
    const named = this.#toolNamedAtMs;
    for (const [tool, atMs] of named) if (call.wallMs - atMs >= EVERY_MS) named.delete(tool);
    if (named.has(call.tool) || named.size >= MAX_TOOLS) return undefined;
    named.set(call.tool, call.wallMs);
    return `was denied the tool ${toPlainName(call.tool)} by ${causeOf(call)} (${call.reason})`;
  }
}

/** Describes a held or denied call, or returns undefined if it is not worth reporting. */
function describe({ outcome, waitMs, heldMs, reason }: LimitedCall, cause: string): string | undefined {
  if (outcome === 'deny') {
    if (waitMs === 0) return `was denied by ${cause} (${reason})`;
    return waitMs < MAX_RETRY_WAIT_MS
      ? `must wait ${toDuration(waitMs)} for ${cause}`
      : `was denied by ${cause} for ${toDuration(waitMs)}`;
  }
  return outcome === 'hold' && heldMs >= MIN_HOLD_MS
    ? `waited ${toDuration(heldMs)} for ${cause}`
    : undefined;
}

/** Returns the name of whatever held or denied the call: a limit, a policy that forbids the tool, or Flyball itself. */
function causeOf({ binding }: LimitedCall): string {
  if (binding === undefined) return 'flyball';
  const { policy, limit } = binding;
  return limit === undefined ? policy.name : limitName(policy.name, limit);
}
