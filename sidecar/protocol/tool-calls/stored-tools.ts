// Requests that take their tools from something that the provider stores. Flyball cannot remove a denied tool there.

import type { MissingFacts } from '../../../core/decide/missing-facts.ts';

/** The facts that such a request lacks. `source` is what it refers to, such as `stored prompt`. */
export function missingIfStored(source: string): MissingFacts {
  return {
    facts: ['providerTools'],
    why: `The ${source} may contain tools that Flyball cannot see: send its content and tools in the request instead.`,
  };
}
