import { beforeEach, describe, expect, it } from 'vitest';
import { toShrunkRule } from '../../../core/adaptive/added-rules.ts';
import { WHOLE_UPSTREAM } from '../../../core/adaptive/watch-scope.ts';
import type { Call } from '../../../core/call/call.ts';
import { createToolCost } from '../../../core/call/cost.ts';
import { actualOf } from '../../../core/decide/settlement.ts';
import type { CallsResult } from '../../../sidecar/call/admission.ts';
import type { AllowedCall, CallSettlement } from '../../../sidecar/call/allowed-call.ts';
import type { CallObserver } from '../../../sidecar/call/call-observer.ts';
import { createCall, createRule } from '../../core/sample-rules.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { REPEATABLE, startAdmitting } from '../admitting.ts';

/** Allows two calls per tool per year. */
const TWO_OF_EACH = createRule({
  unit: 'ToolCalls',
  per: ['tool'],
  shape: { capacity: 2, limit: 2, windowMs: 31_536_000_000 },
  maxWaitMs: 0,
});

const clock = new VirtualClock();
let context: ReturnType<typeof startAdmitting>;
/** The recorded events, each as `EVENT TOOL`. */
let records: string[];
let recorded: Call[];

beforeEach(() => {
  records = [];
  recorded = [];
  const observer: CallObserver = {
    decided: ({ denial, call }) => {
      records.push(`${denial === undefined ? 'allowed' : 'denied'} ${call.tool}`);
      recorded.push(call);
    },
    abandoned: ({ call }) => void records.push(`abandoned ${call.tool}`),
    settled: ({ call, outcome }) => void records.push(`${outcome} ${call.tool}`),
  };
  context = startAdmitting(clock, { observer });
  context.governor.apply({ revision: 1, rules: [TWO_OF_EACH], tools: [] });
});

/** Submits one request that calls these tools. */
function request(...tools: string[]): { readonly results: CallsResult[] } {
  const results: CallsResult[] = [];
  const requests = tools.map((tool) => ({
    call: createCall({ kind: 'Tool', tool, toolNames: [tool], args: { secret: 1 } }),
    cost: createToolCost({ learnedMs: 0, strictMs: 0 }),
    metering: 'complete' as const,
    hold: { maxHoldMs: 0 },
    ...REPEATABLE,
  }));
  context.submit(requests, (result) => results.push(result));
  return { results };
}

function allowedOf({ results }: ReturnType<typeof request>): readonly AllowedCall[] {
  const [result] = results;
  if (result?.kind !== 'allowed') throw new Error('the request was not allowed');
  return result.allowed;
}

const USED: CallSettlement = {
  outcome: 'complete',
  status: 200,
  failure: undefined,
  usage: undefined,
  spendMicros: undefined,
  estimated: false,
  estimateError: undefined,
  actual: actualOf({ kind: 'ran', ranMs: 1 }),
};

describe('multiple calls in one request', () => {
  it('are allowed together, recorded once each, and settled one by one', () => {
    const made = request('mail', 'search');
    for (const call of allowedOf(made)) {
      call.record();
      call.settle(USED);
    }
    expect(made.results).toMatchObject([{ decisionId: 'id-1' }]);
    expect(records).toEqual(['allowed mail', 'complete mail', 'allowed search', 'complete search']);
  });

  it("are not charged if any one of them is denied, and the request is denied with that call's reason", () => {
    for (const call of allowedOf(request('mail', 'mail'))) call.settle(USED);
    records = [];
    const { results } = request('search', 'mail', 'search');
    expect(results).toMatchObject([
      { kind: 'denied', recorded: { denial: { reason: 'TOOL_RATE_EXCEEDED' } } },
    ]);
    expect(records).toEqual(['denied mail', 'abandoned search']);
    expect(allowedOf(request('search', 'search'))).toHaveLength(2);
  });

  it('are throttled rather than denied as too large when an adaptive limit has shrunk', () => {
    context.governor.apply({
      revision: 2,
      rules: [toShrunkRule({ rule: TWO_OF_EACH, upstream: 'openai', scope: WHOLE_UPSTREAM }, 1)],
      tools: [],
    });
    expect(request('mail', 'search').results).toMatchObject([
      { recorded: { denial: { class: 'THROTTLED' } } },
    ]);
  });

  it('get a retry time at which all of them fit', () => {
    const rule = createRule({
      unit: 'ToolCalls',
      shape: { capacity: 3, limit: 1, windowMs: 1_000 },
      maxWaitMs: 0,
    });
    context.governor.apply({ revision: 2, rules: [rule], tools: [] });
    for (const call of allowedOf(request('mail', 'mail', 'mail'))) call.settle(USED);
    clock.skip(1_000);
    const [denied] = request('mail', 'search', 'mail').results;
    clock.skip(denied?.kind === 'denied' ? denied.recorded.denial.waitMs : 0);
    expect([denied?.kind, request('mail', 'search', 'mail').results[0]?.kind]).toEqual(['denied', 'allowed']);
  });

  it('are handled even if there are thousands', () => {
    context.governor.apply({ revision: 2, rules: [], tools: [] });
    expect(allowedOf(request(...Array.from({ length: 5_000 }, () => 'mail')))).toHaveLength(5_000);
  });

  it('do not retain their arguments after the decision', () => {
    const [call] = allowedOf(request('mail'));
    call?.settle(USED);
    expect([call?.call.args, recorded[0]?.args]).toEqual([undefined, undefined]);
  });
});
