// A background response that one pod starts and its successor fetches.

import { afterAll, expect, it } from 'vitest';
import type { OpenJob } from '../../core/jobs/open-job.ts';
import { Auditor } from '../books.ts';
import type { Installation } from '../installation.ts';

const KEY = 'key-of-research';
const PATIENCE = { timeout: 120_000, interval: 1_000 };

/** A script that sends a request to the Responses API, and prints the id of the response if it succeeds. */
function toScript(path: string, body?: object): string {
  const headers = { authorization: `Bearer ${KEY}`, 'x-provider-pending-polls': '0' };
  const init = JSON.stringify({ headers, ...(body && { method: 'POST', body: JSON.stringify(body) }) });
  return `fetch(process.env.OPENAI_BASE_URL + '${path}', ${init}).then((r) => r.json()).then(({ id = '' }) => process.stdout.write(id))`;
}

/** These tests delete their agents afterwards. */
export function describeOpenJobs(installation: () => Installation): void {
  const kubectl = (...words: readonly string[]) => installation().kubectl(...words, '-n', 'research');
  const run = (script: string) =>
    installation().kubectl(
      'exec',
      '-n',
      'research',
      'deployment/researcher',
      '-c',
      'agent',
      '--',
      'node',
      '-e',
      script,
    );
  const readUsage = async (): Promise<{ total: { spendMicros: number }; openJobs?: OpenJob[] }> =>
    JSON.parse(await kubectl('flyball', 'usage', '--json'));

  afterAll(() => installation().kubectl('delete', 'namespace', 'research'), 300_000);

  it('is listed as an estimate, then charged its actual cost once the next pod fetches it', async () => {
    const flyball = installation();
    await flyball.apply('jobs.yaml');
    await kubectl('rollout', 'status', 'deployment/researcher', '--timeout=3m');
    await kubectl('wait', 'frlp/research', '--for=condition=Enforced', '--timeout=2m');
    const request = {
      model: 'gpt-5-mini',
      input: 'Survey the market.',
      max_output_tokens: 100_000,
      background: true,
    };
    const id = await run(toScript('/responses', request));
    await kubectl('delete', 'pod', '--all', '--wait');
    await kubectl('rollout', 'status', 'deployment/researcher', '--timeout=3m');
    const readBill = async () => (await flyball.meter()).accounts[KEY]?.costMicros ?? 0;
    const bill = await readBill();
    const { openJobs: [open] = [], total } = await readUsage();
    expect([open?.id, total.spendMicros, bill > 0]).toEqual([id, 0, true]);
    expect(open?.spendMicros).toBeGreaterThanOrEqual(200_000);

    expect(await run(toScript(`/responses/${id}`))).toBe(id);
    const books = await new Auditor(flyball, 'jobs', readBill).audit();
    expect(books).toEqual({ used: bill, metered: bill, writtenOffForSidecars: 0, writtenOffOtherwise: 0 });
    await expect.poll(readUsage, PATIENCE).toMatchObject({ total: { spendMicros: bill } });
    expect((await readUsage()).openJobs).toBeUndefined();
  });
}
