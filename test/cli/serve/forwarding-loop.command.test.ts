// A shell may still have the base URLs that `flyball serve` printed.

import { expect, it, onTestFinished } from 'vitest';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball, startFlyball } from '../flyball.ts';

const POLICY = { 'p.yaml': policyOf(['{name: calls, unit: Requests, budget: {limit: 9, period: Day}}']) };

it('flyball run can join the sidecar that its base URL points to, and flyball serve refuses to use itself as an upstream', async () => {
  const port = String(await findFreePort());
  const url = `http://127.0.0.1:${port}`;
  const words = ['serve', '--policies', folderOf(POLICY).path, '--port', port, '--health-port', '0'];
  const serve = startFlyball(words);
  onTestFinished(() => serve.stop());
  await serve.said('listening on');
  const env = { OPENAI_BASE_URL: `${url}/@me/openai/v1` };
  expect(await flyball(['run', '--join', url, '--', 'true'], { env })).toMatchObject({ code: 0 });
  serve.process.kill();
  await serve.finished;
  expect(await flyball(words, { env })).toMatchObject({
    code: 125,
    err: expect.stringMatching(/the upstream openai points to this sidecar.*unset OPENAI_BASE_URL/),
  });
});
