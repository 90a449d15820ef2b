// Bounds the hosts in the metric label `upstream`. An agent that browses the web would otherwise use up the series of
// a metric, and leave none for its providers.

import type { Call } from '../../core/call/call.ts';
import { OTHER } from '../../runtime/metric-definition.ts';

const MAX_HOSTS = 100;
const HOST = /[.:]/;

export class HostLabels {
  readonly #named = new Set<string>();

  /** The upstream of the call, or OTHER for a host after the first MAX_HOSTS. */
  labelOf({ kind, upstream }: Call): string {
    if (kind === 'LLM' || !HOST.test(upstream)) return upstream;
    if (this.#named.size < MAX_HOSTS) this.#named.add(upstream);
    return this.#named.has(upstream) ? upstream : OTHER;
  }
}
