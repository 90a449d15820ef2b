// A cost based on a guessed price is marked wherever the sidecar shows it, for every front end.

import { describe, expect, it, onTestFinished } from 'vitest';
import { describeDecision } from '../../cli/explain/explain.ts';
import { fetchSpentToday, withSpentToday } from '../../cli/history/spent-today.ts';
import { findDecision } from '../../cli/machine/decisions.ts';
import { machineAt } from '../../cli/machine/machine.ts';
import { mergeViews } from '../../cli/machine/merge-views.ts';
import { topPage } from '../../cli/machine/top-page.ts';
import { renderUsageTable } from '../../cli/terminal/usage-table.ts';
import { toUsd } from '../../core/call/usd.ts';
import { RateLimitService } from '../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import { parseLogLine } from '../../sidecar/observe/records/log-line.ts';
import type { TopView } from '../../sidecar/observe/views/top-view.ts';
import { sumOf } from '../lib/history/sums.ts';
import { ControlWorld } from '../operator/control-world.ts';
import { idle, useVirtualTime } from '../time/virtual-time.ts';
import { readiness, startControlled } from './control/controlled.ts';
import { refused } from './front-ends/grpc/limits-client.ts';
import { CHAT, startWorld } from './front-ends/grpc/world.ts';
import { askChat, type ChatOutcome, chatBody } from './front-ends/http/chat.ts';
import { type Governed, policyOf } from './governed.ts';

useVirtualTime();

const NEW = 'gpt-99';
const FIX = 'run flyball prices update, or add the price to a price file';
const budget = (unit: string, limit: string, rest = ''): string =>
  policyOf([`{name: b, unit: ${unit}, budget: {limit: "${limit}", period: Total}${rest}}`]);
const AMPLE = budget('USD', '100');
const TINY = budget('USD', '0.000001', ', reserve: Strict');

const spentRows = async ({ sidecar }: Governed, count: number) => {
  await idle();
  const rows = sidecar.usage();
  expect(rows.filter(({ spendMicros }) => spendMicros > 0)).toHaveLength(count);
  return rows;
};

async function explain({ url }: Governed, { headers }: ChatOutcome) {
  const entry = await findDecision(machineAt(new URL(url)), headers.get('flyball-decision') ?? '');
  if (entry === undefined) throw new Error('the decision is not recorded');
  return { ...entry, text: describeDecision(entry) };
}

describe('after calls to a model with a listed price and to an unknown model', () => {
  async function start() {
    const world = await startWorld(AMPLE);
    const listed = await askChat(world, chatBody({}));
    const unknown = await askChat(world, chatBody({ model: NEW }));
    const rows = await spentRows(world, 2);
    const micros = rows[1]?.spendMicros ?? 0;
    return { world, listed, unknown, rows, micros, note: `~ includes $${toUsd(micros)} at a guessed price` };
  }

  it("the summary and the metric mark only the unknown model's price as guessed", async () => {
    const { world, rows, micros, note } = await start();
    expect(rows.map(({ guessedMicros }) => guessedMicros)).toEqual([undefined, micros]);
    const lines = renderUsageTable(rows).trimEnd().split('\n');
    expect(lines.slice(2, 5).map((line) => /~[\d.]+$/.test(line))).toEqual([false, true, true]);
    expect(lines.slice(5).join(' ')).toBe(`${note} for ${NEW}: ${FIX}`);
    expect((await world.metrics()).match(/^flyball_guessed_micros_total.*/gm)).toEqual([
      `flyball_guessed_micros_total{agent="agent",upstream="openai",model="${NEW}"} ${micros}`,
    ]);
  });

  it("the decision log and flyball explain mark only the unknown model's price as guessed", async () => {
    const { world, listed, unknown, micros } = await start();
    const { decision, settle, text } = await explain(world, unknown);
    for (const line of [decision, settle])
      expect(parseLogLine(JSON.stringify(line))?.priceGuessed).toBe(true);
    expect(text).toContain(`~$${toUsd(micros)}\n~ the price of this call is a guess: ${FIX}`);
    expect(JSON.stringify(await explain(world, listed))).not.toMatch(/~|guess/i);
  });

  it("flyball top marks the agent's spend and today's total as guessed", async () => {
    const { world, note } = await start();
    const view = (await (await fetch(`${world.url}/v1/top`)).json()) as TopView;
    const page = topPage(mergeViews([view]));
    const today = await fetchSpentToday({
      name: '',
      openJobs: async () => [],
      query: async () => [sumOf({ guessedMicros: 1 })],
    });
    const text = withSpentToday(page, today).join('\n');
    expect(text).toMatch(/^Spent today: ~\$[\d.]+; top spenders: coder ~\$/m);
    expect(text).toMatch(/^agent .* ~[\d.]+$/m);
    expect(text).toContain(`${note}: ${FIX}`);
  });
});

describe('a denial', () => {
  it.each([
    ['an unknown model under a USD limit', TINY, { model: NEW }, true],
    ['an unpriced tier under a USD limit', TINY, { model: 'gpt-4', service_tier: 'flex' }, true],
    ['a listed model under a USD limit', TINY, {}, false],
    [
      'an unknown model under a token limit',
      budget('TotalTokens', '1', ', reserve: Strict'),
      { model: NEW },
      false,
    ],
  ])(
    'mentions a guessed price only if the decision depends on one: %s',
    async (...[, policies, body, isSaid]) => {
      const world = await startWorld(policies);
      const answer = await askChat(world, chatBody(body));
      expect(answer.status).toBeGreaterThanOrEqual(400);
      expect(answer.text.includes(`The price of this call is a guess: ${FIX}.`)).toBe(isSaid);
      expect((await explain(world, answer)).text.includes('requested ~')).toBe(isSaid);
    },
  );

  it('mentions a guessed price under a control plane', async () => {
    const control = new ControlWorld();
    onTestFinished(() => control.close());
    const replica = await control.start(TINY);
    const governed = await startControlled([replica.address]);
    await idle();
    expect((await readiness(governed)).status).toBe(200);
    expect((await askChat(governed, chatBody({ model: NEW }))).text).toContain('is a guess');
  });

  it('mentions a guessed price over gRPC', async () => {
    const { client } = await startWorld(TINY);
    const call = { ...CHAT, model: NEW };
    expect((await refused(client.reserve({ call }))).details).toContain('is a guess');
  });
});

describe('a cost settled over gRPC', () => {
  it.each([
    ['reported tokens', {}, { inputTokens: 40n, outputTokens: 10n }, true],
    ['no report', {}, undefined, true],
    ['a report without tokens', {}, { computeMs: 5n }, true],
    ['a reported cost', {}, { inputTokens: 40n, costMicros: 7n }, false],
    ['a declared cost', { costMicros: 7n }, undefined, false],
    ['a declared cost and reported tokens', { costMicros: 7n }, { outputTokens: 10n }, true],
  ])(
    'is marked as guessed for an unknown model only if Flyball computed the cost: %s',
    async (...[, declared, usage, isGuessed]) => {
      const world = await startWorld(AMPLE);
      const { reservationId } = await world.client.reserve({ call: { ...CHAT, model: NEW, ...declared } });
      await world.client.settle({ reservationId, ...(usage && { usage }) });
      const [row] = await spentRows(world, 1);
      expect(row?.guessedMicros).toBe(isGuessed ? row?.spendMicros : undefined);
    },
  );

  it.each([
    ['total_tokens', true],
    ['cost_micros', false],
  ])(
    'is marked as guessed for an Envoy call only if Flyball computed the cost (unit: %s)',
    async (unit, isGuessed) => {
      const world = await startWorld(AMPLE);
      const entries = Object.entries({ model: NEW, unit }).map(([key, value]) => ({ key, value }));
      const descriptors = [{ entries, hitsAddend: 50n }];
      await world.client.send(RateLimitService.method.shouldRateLimit, { descriptors }).response;
      const [row] = await spentRows(world, 1);
      expect(row?.guessedMicros).toBe(isGuessed ? row?.spendMicros : undefined);
    },
  );
});
