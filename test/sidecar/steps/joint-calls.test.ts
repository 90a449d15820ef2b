// Tests several calls in one request under a limit on the sum of an argument.

import { expect, it } from 'vitest';
import { arriving, planOf, requestOf } from '../../core/action/tool-calls.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { REPEATABLE, startAdmitting } from '../admitting.ts';

const SUM = {
  name: 'paid',
  unit: 'ArgumentSum',
  argument: 'amount',
  match: { tools: ['pay'] },
  rates: [{ limit: 600, window: '3s' }],
};

it.each([
  [[300, 300], 'allowed'],
  [[500, 500], 'REQUEST_EXCEEDS_LIMIT'],
])(
  'a request with several calls is denied outright if the sum of their arguments can never fit the limit: %j',
  (amounts, expected) => {
    const { governor, submit } = startAdmitting(new VirtualClock());
    governor.apply(planOf({ limits: [SUM] }));
    const results: string[] = [];
    submit(
      amounts.map((amount) => ({ ...requestOf({ ...arriving('pay'), args: { amount } }), ...REPEATABLE })),
      (result) => results.push(result.kind === 'allowed' ? 'allowed' : result.recorded.denial.reason),
    );
    expect(results).toEqual([expected]);
  },
);
