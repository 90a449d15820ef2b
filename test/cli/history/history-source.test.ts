// The error messages if a process does not return its usage history.

import { expect, it, onTestFinished } from 'vitest';
import type { Terminal } from '../../../cli/command/command.ts';
import { controlHistory, sidecarHistory } from '../../../cli/history/history-source.ts';
import { showHistory } from '../../../cli/history/show-history.ts';
import type { HistoryReader } from '../../../core/history/usage-history.ts';
import { adminRoutes } from '../../../lib/admin/admin.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { createHealthServer } from '../../../lib/runtime/health-server.ts';
import { Problem } from '../../../lib/runtime/problem.ts';

const QUERY = { fromMs: 0, toMs: 3_600_000, by: ['agent'] } as const;

async function serve(query: HistoryReader['query']): Promise<URL> {
  const server = await createHealthServer({
    host: '127.0.0.1',
    port: 0,
    readiness: () => [],
    scrape: async () => '',
    clock: createClock(),
    onError: () => undefined,
    ...adminRoutes({ usage: query }),
  });
  onTestFinished(() => server.close(0));
  return new URL(`http://127.0.0.1:${server.port}`);
}

it.each([
  [
    [
      {
        agent: 'a',
        calls: 1,
        held: 0,
        denied: 0,
        askedTools: 0,
        inputTokens: 9,
        outputTokens: 1,
        spendMicros: 7,
      },
    ],
  ],
  [{ outcome: 'invalid' }],
])('rejects the response %j of a version before 0.7, with the step to take', async (body) => {
  const url = await serve(async () => body as never);
  await expect(controlHistory(url).query(QUERY)).rejects.toThrow('upgrade it to 0.7 first');
});

it('a query for too many rows fails with a hint to narrow it', async () => {
  const url = await serve(() => Promise.reject(new Problem('TOO_LARGE', 'group by fewer fields')));
  await expect(controlHistory(url).query(QUERY)).rejects.toThrow(/group by fewer fields/);
});

it.each([controlHistory, sidecarHistory])(
  'a slow response is not reported as an unreachable process',
  async (at) => {
    const url = await serve(() => new Promise(() => undefined));
    await expect(at(url, 20).query(QUERY)).rejects.toThrow(
      /did not respond within 0.02 s: group by fewer fields/,
    );
  },
);

it('--by project says that a control plane has no projects', async () => {
  const request = {
    now: { wallMs: 0, timeZone: 'UTC' },
    span: QUERY,
    form: 'csv',
    groups: ['project'],
  } as const;
  const shown = showHistory(controlHistory(await serve(async () => [])), request, {} as Terminal);
  await expect(shown).rejects.toThrow('folder names stay on each machine');
});
