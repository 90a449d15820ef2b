// What calls set aside and are charged in a simulation: the meters of a sidecar, which are told of bodies that they never see.

import { type Call, UNREADABLE_MODEL } from '../../core/call.ts';
import { createRequestCost, LEARNED, STRENGTHS } from '../../core/cost.ts';
import type { DecideRequest } from '../../core/decide-request.ts';
import { countedTokens, wholeInputTokens } from '../../core/estimate/counted-tokens.ts';
import { Estimator } from '../../core/estimate/estimator.ts';
import { costMicros as priced } from '../../core/price/bill.ts';
import { actualOf, UNSENT } from '../../core/settlement.ts';
import type { CallUse, SimulatedCall } from '../../core/simulate/simulated-call.ts';
import { type CostVector, UNIT_INDEX } from '../../core/unit.ts';
import type { Usage } from '../../core/usage.ts';
import { NOTHING_SAID } from '../../sidecar/http-proxy/caller.ts';
import type { Meter, MeteredRequest } from '../../sidecar/meter/meter.ts';
import { createModelMeter } from '../../sidecar/meter/model-meter.ts';
import type { PriceLookup } from '../../sidecar/meter/price-lookup.ts';
import { ToolMeter } from '../../sidecar/meter/tool-meter.ts';

/** A call before its decision. */
export type MeteredCall = Pick<DecideRequest, 'call' | 'cost' | 'metering' | 'output'> & {
  /** What it costs with at most so many output tokens. */
  costMicros(cap: number | undefined): number;
  /** It has ended under this cap: what it is charged. The meter learns from it. */
  end(cap: number | undefined): CostVector;
};

/** The body of a call is taken to be prose. The estimator learns the rest, as in a sidecar. */
const BYTES_PER_TOKEN = 4;

/** One answer, whose cap a strict limit may lower. */
const REQUEST: MeteredRequest = {
  stream: false,
  background: false,
  body: undefined,
  isRegional: false,
  output: { answers: 1, least: 1, toSplices: () => [] },
};

const COUNTED = actualOf({ kind: 'counted' });

export class SimulatedMeter {
  readonly #priceOf: PriceLookup;
  readonly #models: Meter;
  readonly #tools = new ToolMeter();

  constructor(priceOf: PriceLookup) {
    this.#priceOf = priceOf;
    this.#models = createModelMeter(new Estimator(), priceOf);
  }

  /** `model`: where it gets another one than it asks for, which then uses the same tokens at its own price. */
  open({ call, use }: SimulatedCall, model = call.model): MeteredCall {
    if (call.kind === 'LLM' && model !== UNREADABLE_MODEL) return this.#openModel(call, use, model);
    const { usage, costMicros, durationMs, isSent } = use;
    const tool = call.toolNames.length === 0 ? undefined : this.#tools.open(call.upstream, call.tool);
    return {
      call,
      cost: tool?.cost ?? createRequestCost(),
      metering: model === UNREADABLE_MODEL ? 'unreadable' : 'complete',
      costMicros: () => costMicros,
      end: () => {
        if (!isSent) return UNSENT;
        if (tool === undefined) return usage === undefined ? COUNTED : toActual(usage, costMicros);
        if (call.isFromModel !== true) tool.ran(durationMs);
        return actualOf({ kind: 'ran', ranMs: durationMs });
      },
    };
  }

  #openModel(call: Call, use: CallUse, model: string): MeteredCall {
    const { usage, isSent } = use;
    const proseBytes = usage === undefined ? 0 : BYTES_PER_TOKEN * wholeInputTokens(usage);
    const features = { proseBytes, codeBytes: 0, nonAsciiBytes: 0, messages: 1, media: 0, tools: 0 };
    const metered = this.#models.open({ ...NOTHING_SAID, kind: 'LLM', model, features }, REQUEST, call.agent);
    const price = this.#priceOf(model);
    const under = (cap: number | undefined): Usage | undefined =>
      usage !== undefined && cap !== undefined && cap < usage.outputTokens
        ? { ...usage, outputTokens: cap }
        : usage;
    const costMicros = (cap: number | undefined): number => {
      const used = under(cap);
      // The log knows the tier, the searches and the prices of its time.
      const isAsLogged = used === usage && model === call.model && use.costMicros > 0;
      return isAsLogged || used === undefined || price === undefined ? use.costMicros : priced(price, used);
    };
    const hadOwnPrice = price === undefined && use.costMicros > 0;
    return {
      call: { ...call, model, inputTokens: metered.cost[LEARNED + UNIT_INDEX.InputTokens] ?? 0 },
      cost: hadOwnPrice ? withMicros(metered.cost, use.costMicros) : metered.cost,
      metering: hadOwnPrice ? 'complete' : metered.metering,
      output: metered.output,
      costMicros,
      end: (cap) => {
        const used = under(cap);
        if (used === undefined) return isSent ? COUNTED : UNSENT;
        metered.reported(used, used !== usage);
        return toActual(used, costMicros(cap));
      },
    };
  }
}

function toActual(usage: Usage, spendMicros: number): CostVector {
  return actualOf({ kind: 'used', tokens: countedTokens(usage), spendMicros });
}

function withMicros(cost: ArrayLike<number>, micros: number): number[] {
  const changed = Array.from(cost);
  for (const block of STRENGTHS) changed[block + UNIT_INDEX.USD] = micros;
  return changed;
}
