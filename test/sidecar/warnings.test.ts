import { afterEach, describe, expect, it } from 'vitest';
import { middayZone } from '../midday-zone.ts';
import { useVirtualTime } from '../time/virtual-time.ts';
import { askChat, chatBody } from './front-ends/http/chat.ts';
import { type Governed, policyOf, startGoverned } from './governed.ts';

useVirtualTime();

const WARNING = policyOf([
  '{name: calls, unit: Requests, rates: [{limit: 10, window: 744h}], warnAt: [50, 80]}',
]);

let governed: Governed | undefined;
afterEach(async () => {
  await governed?.close();
  governed = undefined;
});

async function ask(target: Governed, times: number): Promise<(string | null)[]> {
  const headers: (string | null)[] = [];
  for (let i = 0; i < times; i++)
    headers.push((await askChat(target, chatBody({}))).headers.get('flyball-warning'));
  return headers;
}

describe('a limit with warnAt', () => {
  it('adds a warning header to every response once the first threshold is reached', async () => {
    governed = await startGoverned({ policies: WARNING });
    expect(await ask(governed, 6)).toEqual([
      null,
      null,
      null,
      null,
      '"test/calls";used=50',
      '"test/calls";used=60',
    ]);
  });

  it('reports each threshold once, as an event and as a metric', async () => {
    governed = await startGoverned({ policies: WARNING });
    await ask(governed, 10);
    expect(
      governed.warnings.map(({ band, status }) => [band, status.rule.limit, status.usedPercent]),
    ).toEqual([
      [50, 'calls', 50],
      [80, 'calls', 80],
    ]);
    const metrics = await governed.metrics();
    for (const band of [50, 80]) {
      expect(metrics).toContain(
        `flyball_limit_warnings_total{policy="default/test",limit="calls",band="${band}"} 1\n`,
      );
    }
  });

  it('counts actual usage, not open reservations', async () => {
    governed = await startGoverned({
      policies: policyOf([
        `{name: day, unit: OutputTokens, reserve: Strict, budget: {limit: 1000, period: Day, timeZone: ${middayZone()}}}`,
      ]),
    });
    const answer = await askChat(governed, chatBody({ max_completion_tokens: 900 }));
    expect([answer.status, answer.headers.get('flyball-warning')]).toEqual([200, null]);
    expect(governed.warnings).toEqual([]);
  });

  it('never warns if it has no thresholds', async () => {
    governed = await startGoverned({
      policies: policyOf(['{name: calls, unit: Requests, rates: [{limit: 2, window: 744h}], warnAt: []}']),
    });
    expect(await ask(governed, 2)).toEqual([null, null]);
    expect(governed.warnings).toEqual([]);
  });
});
