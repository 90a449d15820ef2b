// Carries the approval of a tool call in a model's response over to the agent's call to the tool's server. The person
// saw no server, so the approval counts only at a server that the model's call must have meant.

import { type Call, ownerOf, UNKNOWN } from '../../../core/call/call.ts';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { CountedCalls, type UndoMatch } from '../../call/counted-calls.ts';

const MAX_CONFIRMED = 1_024;

export class ResponseApprovals {
  readonly #calls: CountedCalls;
  readonly #onlyServer: string | undefined;
  /** Pairs of a model's tool and a server, at which a person has approved the same call again. */
  readonly #confirmed = new BoundedMap<true>(MAX_CONFIRMED);

  /** `toolServers` are the names of the configured upstreams that are not model providers. */
  constructor(clock: Clock, toolServers: readonly string[]) {
    this.#calls = new CountedCalls(clock);
    this.#onlyServer = toolServers.length === 1 ? toolServers[0] : undefined;
  }

  /** Records that a person approved this call, if it is in a model's response. `detail` says who did. */
  remember(call: Call, detail: string): UndoMatch | undefined {
    return this.#calls.remember(call, [{ id: detail, per: ['user'] }]);
  }

  /**
   * Call this when a person has approved a call at its server. If it repeats an approved call of the model, the model's
   * later calls to that tool need only one approval.
   */
  confirm(call: Call): void {
    if (call.args === undefined) return;
    this.#calls.consume(call, ({ names }) => {
      this.#confirmed.set(pairOf(call, names), true);
      return true;
    });
  }

  /** Uses up the approval of the model's call with the same tool and arguments, and returns its `detail`. */
  consume(call: Call): { readonly detail: string; readonly undo: UndoMatch } | undefined {
    if (call.args === undefined) return undefined;
    const match = this.#calls.consume(call, ({ names }) => this.#means(names, call));
    const [detail] = match?.rules ?? [];
    if (match !== undefined && detail !== undefined) return { detail, undo: match.undo };
    match?.undo();
    return undefined;
  }

  /** Whether a model's call to the tool with these names is meant for the destination of `call`. */
  #means(names: readonly string[], call: Call): boolean {
    const { upstream, tool } = call;
    // A function in the agent's own code has no server.
    if (upstream === UNKNOWN || upstream === this.#onlyServer) return true;
    const qualified = [wordsOf(`${upstream} ${tool}`), wordsOf(`mcp ${upstream} ${tool}`)];
    return (
      names.some((name) => qualified.includes(wordsOf(name))) || this.#confirmed.has(pairOf(call, names))
    );
  }
}

/** Clients join the names of a server and its tool in different ways. */
function wordsOf(name: string): string {
  return name.toLowerCase().replace(/[-_.:/ ]+/g, ' ');
}

function pairOf(call: Call, names: readonly string[]): string {
  return JSON.stringify([call.agent, ownerOf(call).user, call.upstream, names]);
}
