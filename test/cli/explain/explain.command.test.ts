import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createFolder, type Folder } from '../../folder.ts';
import { middayZone } from '../../midday-zone.ts';
import { askChat, chatBody } from '../../sidecar/front-ends/http/chat.ts';
import { type Governed, policyOf, startGoverned } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { flyball } from '../flyball.ts';

let governed: Governed;
let folder: Folder;
let ids: { readonly admitted: string; readonly refused: string };
beforeAll(async () => {
  folder = createFolder();
  governed = await startGoverned({
    policies: policyOf([
      '{name: calls, per: [agent], unit: Requests, rates: [{limit: 1, window: 1h}], onLimit: {action: Deny}}',
    ]),
    settings: { decisionLog: folder.pathOf('decisions.jsonl') },
  });
  const admitted = await askChat(governed, chatBody({}));
  const refused = await askChat(governed, chatBody({}));
  ids = {
    admitted: admitted.headers.get('flyball-decision') ?? '',
    refused: refused.headers.get('flyball-decision') ?? '',
  };
});
afterAll(async () => {
  await governed.close();
  folder.remove();
});

describe('flyball explain', () => {
  it('shows the limit, revision, amounts and usage of an allowed call', async () => {
    const end = await flyball(['explain', ids.admitted, '--url', governed.url]);
    const { inputTokens, outputTokens } = governed.provider.meter.total();
    expect(end.code).toBe(0);
    expect(end.out).toContain('LLM call to openai gpt-5-mini: allowed immediately\n');
    expect(end.out).toContain(
      'limit test/calls: 1 request per hour (per agent), left 0 requests, requested 1 request\n',
    );
    expect(end.out).toContain(`ended ok with status 200`);
    expect(end.out).toContain(`${inputTokens} input and ${outputTokens} output tokens`);
  });

  it('explains the last denial in a sidecar or a log when no id is given', async () => {
    const log = folder.pathOf('decisions.jsonl');
    await until(
      () => readFileSync(log, 'utf8'),
      (text) => text.includes(ids.refused),
    );
    folder.write('empty.jsonl', '');
    const sources = [
      ['--url', governed.url],
      ['--from', log],
      ['--from', folder.pathOf('empty.jsonl'), log],
    ];
    const piped = flyball(['explain', '--from', '-'], { input: readFileSync(log, 'utf8') });
    for (const { out } of await Promise.all([
      piped,
      ...sources.map((source) => flyball(['explain', ...source])),
    ]))
      expect(out).toMatch(new RegExp(`^${ids.refused} .*: denied`, 's'));
  });

  it('prints the decision and its settlement (or null) as JSON', async () => {
    const [allowed, denied] = await Promise.all(
      [ids.admitted, ids.refused].map(async (id) =>
        JSON.parse((await flyball(['explain', id, '--url', governed.url, '--json'])).out),
      ),
    );
    const { outputTokens } = governed.provider.meter.total();
    expect(allowed).toMatchObject({ decision: { outcome: 'allow' }, settle: { status: 200, outputTokens } });
    expect(denied).toMatchObject({
      decision: { id: ids.refused, limits: [{ limit: 'calls' }] },
      settle: null,
    });
  });

  it("shows a budget's period instead of a window in seconds", async () => {
    const spent = await startGoverned({
      policies: policyOf([
        `{name: month, unit: Requests, budget: {limit: 1, period: Month, timeZone: ${middayZone()}}}`,
        '{name: ever, unit: Requests, budget: {limit: 1, period: Total}}',
      ]),
    });
    await askChat(spent, chatBody({}));
    const refused = await askChat(spent, chatBody({}));
    const end = await flyball(['explain', refused.headers.get('flyball-decision') ?? '', '--url', spent.url]);
    await spent.close();
    expect(end.out).toContain('limit test/month: 1 request per month (one bucket for all calls), left 0');
    expect(end.out).toContain('limit test/ever: 1 request in total (one bucket for all calls), left 0');
  });

  it('explains a denied call and states that it was not executed', async () => {
    const end = await flyball(['explain', ids.refused, '--url', governed.url]);
    expect(end.out).toContain('denied (DEFERRED, REQUEST_RATE_EXCEEDED)\n');
    expect(end.out).toMatch(/retry after( \d+ (s|min|h|days))+\n/);
    expect(end.out).toContain('not executed, and not charged to any limit\n');
  });

  it('omits the remaining amount if the cost of the call is unknown', async () => {
    const paid = await startGoverned({
      policies: policyOf(['{name: money, unit: USD, rates: [{limit: "1.00", window: 1h}]}']),
    });
    const denied = await askChat(paid, chatBody({ model: 'llama4' }));
    const end = await flyball(['explain', denied.headers.get('flyball-decision') ?? '', '--url', paid.url]);
    await paid.close();
    expect(end.out).toContain('MODEL_WITHOUT_PRICE');
    expect(end.out).toMatch(/^limit test\/money: \$\S+ per hour \(one bucket for all calls\)$/m);
  });

  it('reads the decision log after the sidecar has exited', async () => {
    await governed.close();
    const end = await flyball(['explain', ids.refused, '--from', folder.pathOf('decisions.jsonl')]);
    expect([end.code, end.out.includes('denied (DEFERRED')]).toEqual([0, true]);
    const gone = await flyball(['explain', ids.refused, '--url', 'http://127.0.0.1:1']);
    expect([gone.code, gone.err.includes('failed to reach a sidecar')]).toEqual([125, true]);
  });

  it('reports an unknown decision', async () => {
    const end = await flyball([
      'explain',
      ids.refused.replace(/.$/, '0').replace(/^../, '00'),
      '--from',
      folder.pathOf('decisions.jsonl'),
    ]);
    expect([end.code, /decision \S+ not found/.test(end.err)]).toEqual([1, true]);
  });
});
