// Reads the cost that OpenRouter, Perplexity, Vercel and xAI report in a usage object.

import type { Usage } from '../../../core/call/usage.ts';
import { readFieldsIfObject } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import type { JsonScan } from '../json/json-scan.ts';
import { readFlag } from '../read-request/request-fields.ts';

/** The cost fields, to include in the key table of a usage object. */
export const COST_FIELDS = ['cost', 'cost_details', 'is_byok', 'cost_in_usd_ticks'] as const;
type CostField = (typeof COST_FIELDS)[number];

/** Whether `ReportedCost` reads this field. */
export function isCostField(name: string): name is CostField {
  return COST_FIELDS.some((field) => field === name);
}

const OPEN_OBJECT = 0x7b;

/** Perplexity's `cost` is an object. */
const TOTAL_COST = new JsonKeyTable(['total_cost']);
const UPSTREAM_COST = new JsonKeyTable(['upstream_inference_cost']);

/**
 * xAI reports cost in ticks. Dollar amounts are rounded to ticks first, so that floating-point error cannot add a
 * micro-dollar.
 */
const TICKS_PER_USD = 1e10;
const TICKS_PER_MICRO = 1e4;

/** The parsed cost fields. */
export class ReportedCost {
  private ticks: number | undefined = undefined;
  private upstreamTicks = 0;
  /**
   * Whether OpenRouter called the model provider with the user's own API key. In that case the provider bills
   * separately.
   */
  private hasOwnKey = false;

  read(scan: JsonScan, field: CostField): void {
    if (field === 'is_byok') this.hasOwnKey = readFlag(scan);
    else if (field === 'cost' && scan.peek() === OPEN_OBJECT)
      readFieldsIfObject(scan, TOTAL_COST, () => {
        this.ticks = readTicks(scan, TICKS_PER_USD) ?? this.ticks;
      });
    else if (field !== 'cost_details')
      this.ticks = readTicks(scan, field === 'cost' ? TICKS_PER_USD : 1) ?? this.ticks;
    else
      readFieldsIfObject(scan, UPSTREAM_COST, () => {
        this.upstreamTicks = readTicks(scan, TICKS_PER_USD) ?? 0;
      });
  }

  addTo(usage: Usage): Usage {
    if (this.ticks === undefined) return usage;
    const ticks = this.ticks + (this.hasOwnKey ? this.upstreamTicks : 0);
    return { ...usage, reportedMicros: Math.ceil(ticks / TICKS_PER_MICRO) };
  }
}

function readTicks(scan: JsonScan, ticksPerUnit: number): number | undefined {
  const ticks = Math.round((scan.readNumber() ?? -1) * ticksPerUnit);
  return ticks >= 0 && Number.isSafeInteger(ticks) ? ticks : undefined;
}
