// A shell may still have the base URLs that `flyball serve` printed.

import { expect, it, onTestFinished } from 'vitest';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball, startServe } from '../flyball.ts';

const POLICY = { 'p.yaml': policyOf(['{name: calls, unit: Requests, budget: {limit: 9, period: Day}}']) };

it('flyball run can join the sidecar that its base URL points to, and flyball serve refuses to use itself as an upstream', async () => {
  const policies = ['--policies', folderOf(POLICY).path];
  const serve = await startServe(policies);
  onTestFinished(() => void serve.process.kill());
  const env = { OPENAI_BASE_URL: `${serve.url}/@me/openai/v1` };
  expect(await flyball(['run', '--join', serve.url, '--', 'true'], { env })).toMatchObject({ code: 0 });
  serve.process.kill();
  await serve.finished;
  const ports = ['--port', new URL(serve.url).port, '--health-port', '0'];
  expect(await flyball(['serve', ...policies, ...ports], { env })).toMatchObject({
    code: 125,
    err: expect.stringMatching(/the upstream openai points to this sidecar.*unset OPENAI_BASE_URL/),
  });
});
