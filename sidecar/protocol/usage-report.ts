// What a provider reports of the use of one call, gathered while its answer passes.

import { wholeInputTokens } from '../../core/call/counted-tokens.ts';
import type { Usage } from '../../core/call/usage.ts';
import type { JsonScan } from './json/json-scan.ts';

/** The usage itself, or what the tools of the provider used where that stands beside it. */
export type ReportPart = 'usage' | 'tools';

/** The reports of one answer, which may bring several. How they add up is for each API to say. */
export interface UsageReport {
  /** What was reported so far; undefined when nothing was. */
  readonly usage: Usage | undefined;
  /**
   * Takes the value of such a field. It counts once the function that is returned is called, and not before: the rest of
   * the document may turn out to be broken. Undefined for what is none of this API.
   */
  read(scan: JsonScan, part: ReportPart): (() => void) | undefined;
}

/** Of two reports that each count the whole answer. Some servers fill what they do not repeat with 0, which takes nothing back. */
export function laterUsage(known: Usage | undefined, said: Usage): Usage {
  if (known === undefined) return said;
  const outputTokens = said.outputTokens === 0 ? known.outputTokens : said.outputTokens;
  return { ...(wholeInputTokens(said) === 0 ? known : said), outputTokens };
}
