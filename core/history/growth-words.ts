// The text of a notice about gradual growth in usage.

import { toDollars } from '../call/dollars.ts';
import { abbreviateList } from '../common/abbreviate-list.ts';
import { withCommas } from '../common/with-commas.ts';
import { HEAVY_CALLERS } from './daily-usage.ts';
import type { Growth } from './growth.ts';

const MAX_NAMED = 3;

/** Describes the first few findings, and counts the rest. The text contains client-supplied names, unescaped. */
export function toGrowthSentences(found: readonly Growth[]): string {
  const list = abbreviateList(found.map(describeGrowth), MAX_NAMED, '; ');
  return `Weekly usage has grown: ${list}. This compares the last 7 days with the busiest week 2 to 5 weeks ago. No calls were affected.`;
}

function describeGrowth({ target: { kind, name, upstream }, measure, baseline, recent }: Growth): string {
  const target =
    kind === 'HTTP' ? upstream : `the ${kind === 'LLM' ? 'model' : 'tool'} ${name} at ${upstream}`;
  if (measure === 'spendMicros') return `${target} from ${toDollars(baseline)} to ${toDollars(recent)}`;
  const calls = `${target} from ${withCommas(String(baseline))} to ${withCommas(String(recent))} calls`;
  return measure === 'calls' ? calls : `${calls}, excluding its ${HEAVY_CALLERS} heaviest callers`;
}
