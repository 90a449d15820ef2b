// Fixed scenarios for combinations that are rarely generated. Every run includes them.

import type { Call, Limit, Scenario } from './model.ts';

type Step = Scenario['steps'][number];

const call = (via: Call['via'], fields: Partial<Call> = {}, afterMs = 0): Step => ({
  afterMs,
  do: 'call',
  call: { via, agent: 'coder', user: 'ann', session: 's1', uses: [], claim: ['staff', 'guests'], ...fields },
});

const budget = (name: string, amount: NonNullable<Limit['budget']>, fields: Partial<Limit> = {}): Limit => ({
  name,
  unit: 'USD',
  per: ['claim:group'],
  budget: amount,
  ...fields,
});

const LONG = { outputTokens: 12_000 };
const LEAVES = { ...LONG, thinkMs: 1_000, restMs: 3_000, leavesAfterMs: 2_345 };
const TOKENS = { limit: 100_000, period: 'Month' };
const ALWAYS = { ...TOKENS, assumeMaxCost: 'Always' };

/** Each call has a budget of two seconds to itself, and would run for six. */
const OVERRUNS: Scenario = {
  policies: {
    main: { limits: [budget('time', { limit: 2, period: 'Month' }, { unit: 'ComputeSeconds' })] },
  },
  steps: (['http', 'mcp', 'task'] as const).flatMap((via) =>
    (['thinkMs', 'restMs'] as const).map((wait) =>
      call(via, { uses: [{ tool: 'send_email', amount: 1 }], claim: [via + wait], [wait]: 6_000 }),
    ),
  ),
};

export const EXAMPLES: Record<string, Scenario> = {
  'tool calls overrun a budget of compute time': OVERRUNS,
  'tool calls overrun a shared budget of compute time': { ...OVERRUNS, hasControl: true },
  'clients leave calls under a strict budget': {
    policies: {
      main: { limits: [budget('strict', { limit: '0.50', period: 'Month' }, { reserve: 'Strict' })] },
    },
    steps: (['mistral', 'stream', 'chat', 'mistral', 'chat', 'mistral'] as const).map((via) =>
      call(via, LEAVES, 5_000),
    ),
  },
  'clients leave shortly and long before the usage': {
    policies: { main: { limits: [budget('month', { limit: '5.00', period: 'Month' })] } },
    steps: (['stream', 'socket'] as const).flatMap((via) =>
      [2_345, 1_234].map((leavesAfterMs) =>
        call(via, { ...LEAVES, leavesAfterMs, finishesEarly: true }, 5_000),
      ),
    ),
  },
  'a job that nobody fetches has a cap above a strict budget': {
    policies: {
      main: { limits: [budget('strict', { limit: '0.05', period: 'Month' }, { reserve: 'Strict' })] },
    },
    steps: [call('background', LONG), call('chat', LONG, 1_000)],
  },
  'a job that nobody fetches reserves its maximum cost in only one unit': {
    policies: {
      main: {
        limits: [
          budget('strict', TOKENS, { unit: 'OutputTokens', reserve: 'Strict', match: { agents: ['coder'] } }),
          budget('always', ALWAYS, { unit: 'OutputTokens', match: { agents: ['helper'] } }),
          budget('total', TOKENS, { unit: 'TotalTokens' }),
        ],
      },
    },
    steps: ['coder', 'helper'].map((agent) => call('background', { ...LONG, agent, claim: [agent] })),
  },
  'a slow tool call runs under a shared budget that nobody has used': {
    hasControl: true,
    policies: {
      main: {
        limits: [
          budget('paced', { limit: '1.00', period: 'Day', pace: { headStartPercent: 50 } }, { per: [] }),
        ],
      },
    },
    steps: [call('mcp', { uses: [{ tool: 'delete_file', amount: 500 }], thinkMs: 6_000 })],
  },
  'jobs that cost more and less than their estimates are fetched on the next day': {
    policies: {
      main: {
        limits: [
          budget('day', { limit: '1.00', period: 'Day' }),
          budget('month', { limit: '1.00', period: 'Month' }),
          budget('idle', { limit: '1.00', period: 'Total', resetAfterIdle: '1m' }),
        ],
      },
    },
    steps: [
      call('background', LONG),
      call('background', { outputTokens: 100 }),
      call('messageBatch', { outputTokens: 100 }),
      call('background'),
      call('chat', { outputTokens: 3_000 }, 18 * 60_000),
      ...[1, 2, 3, 3].map((pick): Step => ({ do: 'fetch', pick, as: { agent: 'reader', session: 's3' } })),
    ],
  },
};
