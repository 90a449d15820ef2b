// Cache misses through a real sidecar, compared with the provider's own meter.

import { expect, it } from 'vitest';
import type { Api } from '../../../../examples/provider/script/script.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import type { Governed } from '../../governed.ts';
import { ask, PLAIN, post, start } from '../model-tools/forms.ts';
import { historyOf, type Step, watching } from './loops.ts';

useVirtualTime();

const TASK = 'Read the files. '.repeat(2_000);
const APIS = ['anthropic', 'chat', 'responses', 'gemini'] as const;
const CALLS = 6;

/** The list prices of the models in PLAIN, in micro-dollars per million tokens. */
const PRICES = [
  {
    model: 'claude-haiku-4-5',
    input: 1_000_000,
    cacheRead: 100_000,
    cacheWrite: 1_250_000,
    output: 5_000_000,
  },
  { model: 'gpt-4o-mini', input: 150_000, cacheRead: 75_000, cacheWrite: 150_000, output: 600_000 },
  { model: 'gemini-2.5-flash', input: 300_000, cacheRead: 30_000, cacheWrite: 300_000, output: 2_500_000 },
];

const stepsOf = (count: number, from = 0): Step[] =>
  Array.from({ length: count }, (_, at) => ({
    args: { file: from + at },
    result: `File ${from + at}. ${'Some text. '.repeat(100)}`,
  }));

type Conversation = {
  readonly api?: Api;
  /** Returns the tokens that the provider reads from its cache, given the previous call's tokens. Defaults to none. */
  readonly read?: (sentTokens: number) => number;
  readonly request?: (turn: number) => object;
};

/** Runs a conversation, and resolves to the provider's bill in micro-dollars. */
async function converse(governed: Governed, { api = 'anthropic', read, request }: Conversation) {
  const { meter } = governed.provider;
  const billedBefore = meter.total().costMicros;
  let sentTokens = 0;
  for (let turn = 0; turn < CALLS; turn++) {
    const inputOf = () => governed.sidecar.usage().reduce((sum, row) => sum + row.inputTokens, 0);
    const before = inputOf();
    const headers = { 'x-provider-cache-read-tokens': String(read?.(sentTokens) ?? 0) };
    const body = { ...historyOf(api, stepsOf(turn), TASK), ...request?.(turn) };
    const response = await post(governed, PLAIN[api], body, { headers });
    await response.text();
    expect([response.status, response.headers.get('flyball-runaway')]).toEqual([200, null]);
    await idle();
    expect(inputOf()).toBeGreaterThan(before);
    sentTokens = inputOf() - before;
  }
  return meter.total().costMicros - billedBefore;
}

const lostOf = ({ sidecar }: Governed): number =>
  sidecar.usage().reduce((sum, row) => sum + (row.cacheLostMicros ?? 0), 0);

it.each(APIS)('reports the extra cost of cache misses compared with cache hits (%s)', async (api) => {
  const governed = await start({ policies: watching('Alert'), provider: { prices: PRICES } });
  const healthy = await converse(governed, { api, read: (tokens) => tokens });
  expect([lostOf(governed), governed.runaways]).toEqual([0, []]);
  const { inputTokens, cacheReadTokens } = governed.provider.meter.total();
  expect(governed.sidecar.usage()).toMatchObject([
    { inputTokens: inputTokens + cacheReadTokens, cacheReadTokens },
  ]);
  const broken = await converse(governed, { api });
  expect(Math.abs(lostOf(governed) - (broken - healthy))).toBeLessThan(CALLS);
  expect(governed.runaways).toEqual([
    expect.stringMatching(
      /missed the prompt cache of \S+ in 3 calls of one conversation, at an extra cost of /,
    ),
  ]);
  expect(await governed.metrics()).toMatch(
    new RegExp(`^flyball_cache_lost_micros_total\\{.*\\} ${lostOf(governed)}$`, 'm'),
  );
});

const tool = (name: string) => ({ name, input_schema: { type: 'object' } });

it.each<[string, Conversation]>([
  ['only the start of the prompt is read from the cache', { read: () => 1_024 }],
  ['the system prompt has a timestamp', { request: (turn) => ({ system: `It is 10:0${turn}.` }) }],
  [
    'the first message has a timestamp',
    { request: (turn) => historyOf('anthropic', stepsOf(turn), `10:0${turn} ${TASK}`) },
  ],
  [
    'the tools are reordered',
    { request: (turn) => ({ tools: (turn % 2 ? ['a', 'b'] : ['b', 'a']).map(tool) }) },
  ],
])('under Quarantine, sends a notice and changes no call if %s', async (_, conversation) => {
  const governed = await start({ policies: watching('Quarantine') });
  await converse(governed, conversation);
  expect(governed.runaways).toEqual([
    expect.stringMatching(/at an extra cost of about \$0\.0\d\. .* No calls were affected\.$/),
  ]);
  expect(governed.sidecar.usage()).toMatchObject([{ admitted: CALLS, held: 0, refused: 0 }]);
});

it.each<[string, Conversation]>([
  ['separate questions', { request: (turn) => historyOf('anthropic', [], TASK + 'Why? '.repeat(turn)) }],
  ['retries of one call', { request: () => historyOf('anthropic', stepsOf(2), TASK) }],
  ['short prompts', { request: (turn) => historyOf('anthropic', stepsOf(turn)) }],
  [
    'a history that is trimmed',
    { api: 'gemini', request: (turn) => historyOf('gemini', stepsOf(3, turn), TASK) },
  ],
  [
    'alternating models',
    { request: (turn) => ({ model: turn % 2 ? 'claude-sonnet-4-5' : 'claude-haiku-4-5' }) },
  ],
  ['streams without a usage report', { api: 'chat', request: () => ({ stream: true }) }],
])('nothing is reported for %s', async (_, conversation) => {
  const governed = await start({ policies: watching('Alert') });
  await converse(governed, conversation);
  expect([lostOf(governed), governed.runaways]).toEqual([0, []]);
});

it.each([true, false])(
  'without a policy, records the cost of cache misses but sends no notice: %s',
  async (measuresCacheLoss) => {
    const governed = await start({
      policies: watching('None', '  stops: []\n'),
      parts: { measuresCacheLoss },
    });
    await converse(governed, {});
    expect([lostOf(governed) > 0, governed.runaways]).toEqual([measuresCacheLoss, []]);
  },
);

it.each([
  [0, 1],
  [1_000_000, 0],
])(
  'with provider-stored history and %d cached tokens, sends %d notices',
  async (cacheReadTokens, notices) => {
    const governed = await start({
      policies: watching('Alert'),
      provider: { behaviour: { cacheReadTokens } },
    });
    let previous: string | undefined;
    for (let turn = 0; turn < CALLS; turn++) {
      const request = {
        input: turn === 0 ? TASK : `Continue with step ${turn}.`,
        previous_response_id: previous,
      };
      previous = JSON.parse(await ask(governed, PLAIN.responses, request)).id;
    }
    expect(governed.runaways).toHaveLength(notices);
  },
);
