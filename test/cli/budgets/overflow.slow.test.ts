// A server whose table of sessions is full, from the alert to the way out.

import { DatabaseSync } from 'node:sqlite';
import { expect, it, onTestFinished } from 'vitest';
import { KEY_BOUNDS } from '../../../core/key/key-table.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import { createFolder } from '../../folder.ts';
import { readStatus, sendCall } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { flyball, startServe } from '../flyball.ts';

const POLICY = policyOf([
  '{name: chat, per: [session], unit: Requests, budget: {limit: 1, period: Total, resetAfterIdle: 24h}}',
]);

/** Copies the saved session `first`, until its agent has the maximum number. */
function fill(file: string): void {
  using database = new DatabaseSync(file);
  database.exec(`
    CREATE TEMP TABLE copies AS
      WITH RECURSIVE numbers (n) AS (SELECT 2 UNION ALL SELECT n + 1 FROM numbers WHERE n < ${KEY_BOUNDS.maxKeysPerAgent})
      SELECT bucket_use.* FROM bucket_use, numbers;
    UPDATE copies SET key = replace(key, 'first', 'copy-' || rowid);
    INSERT INTO bucket_use SELECT * FROM copies;
  `);
}

it('a full table raises the alert, and the denial leads to a reset of the overflow bucket', async () => {
  const provider = await createProvider();
  const folder = createFolder({ 'policy.yaml': POLICY });
  onTestFinished(() => provider.close().then(() => folder.remove()));
  const env = {
    XDG_STATE_HOME: folder.pathOf('home'),
    XDG_RUNTIME_DIR: folder.path,
    FLYBALL_CONFIRMATION: 'none',
  };
  const state = ['--state', folder.pathOf('state')];
  const start = () =>
    startServe(
      [
        '--policies',
        folder.pathOf('policy.yaml'),
        '--upstream',
        `tools=${provider.url}/tools`,
        '--page-port',
        'off',
        ...state,
      ],
      env,
    );
  let server = await start();
  onTestFinished(async () => void (await server.stop('SIGKILL')));
  const send = (session: string) =>
    sendCall(`${server.url}/upstream/tools/search`, {}, { 'flyball-session': session });
  await readStatus(send('first'));
  await server.stop();
  fill(folder.pathOf('state/use.db'));
  server = await start();
  const [, metrics = ''] = /metrics on (\S+)/.exec(await server.said('metrics on')) ?? [];
  const scrape = async () => (await fetch(metrics)).text();

  // Saved buckets are loaded in the background. Until then, new sessions still get their own.
  const isDenied = async (session: string) =>
    (await (await send(session)).text()).includes('reset that bucket');
  for (let at = 0; !(await isDenied(`late-${at}`));) at += 1;
  await until(scrape, (text) => text.includes('flyball_table_full_total{table="keys"}'));

  const reset = await flyball(['budget', 'reset', 'chat', '--session', '(overflow)', ...state], { env });
  expect(reset).toMatchObject({ err: '', out: expect.stringContaining('was reset') });
  expect(await readStatus(send('later'))).toBe(200);
}, 240_000);
