// `flyball serve` running alongside `flyball run` and `flyball usage`, for one user.

import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import type { Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball, nodeCommand, runWords, startServe } from '../flyball.ts';

const REQUEST = {
  method: 'POST',
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify({ model: 'gpt-5', messages: [{ role: 'user', content: 'hello '.repeat(20_000) }] }),
};

let provider: Provider;
let folder: Folder;
let env: NodeJS.ProcessEnv;
beforeAll(async () => {
  provider = await createProvider();
});
afterAll(() => provider.close());
beforeEach(() => {
  folder = folderOf({
    'p.yaml': policyOf(['{name: all, unit: Requests, budget: {limit: 3, period: Total}}']),
    'request.json': JSON.stringify(REQUEST),
  });
  env = { OPENAI_BASE_URL: provider.openaiBaseUrl, XDG_STATE_HOME: folder.path };
});

async function serve(...flags: string[]) {
  const serving = await startServe(
    ['--policies', folder.pathOf('p.yaml'), '--page-port', 'off', ...flags],
    env,
  );
  onTestFinished(() => serving.stop('SIGKILL'));
  const ask = async (agent = 'editor') =>
    (await fetch(`${serving.url}/@${agent}/openai/v1/chat/completions`, REQUEST)).status;
  const stop = () => {
    serving.process.kill('SIGTERM');
    return serving.finished;
  };
  return { ...serving, ask, stop };
}

function runTwoCalls() {
  const script = `
    import request from ${JSON.stringify(folder.pathOf('request.json'))} with { type: 'json' };
    const ask = async () => (await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', request)).status;
    console.log(await ask(), await ask());`;
  return flyball(runWords(folder.pathOf('p.yaml'), ['--agent', 'coder'], nodeCommand(script)), { env });
}

const usage = (...flags: string[]) => flyball(['usage', ...flags], { env });

it('serve and run share one budget, and usage shows both', async () => {
  const serving = await serve();
  expect([await serving.ask(), await serving.ask()]).toEqual([200, 200]);
  const run = await runTwoCalls();
  expect([run.out, await serving.ask()]).toEqual(['200 429\n', 429]);
  expect((await flyball(['explain'], { env })).out).toContain('for agent editor');
  // The server may save its two calls separately. The editor is listed first once both are saved.
  const shown = await until(usage, ({ out }) => /^editor .*\ncoder /m.test(out));
  expect(shown.out).toMatch(/^test\/all +all +3 +3 /m);
  expect(shown.out).toMatch(
    /spent today +last 7 days .*\n.*\neditor .* \$0\.\d\d .*\ncoder .* \$0\.\d\d .*\ntotal /,
  );
  expect(shown.err + run.err + (await serving.stop()).err).not.toMatch(/--shared-state|not included/);
  expect(await (await serve()).ask()).toBe(429);
});

it('an agent has one budget, whether it calls through serve or through a run', async () => {
  folder.write(
    'p.yaml',
    policyOf(['{name: own, per: [agent], unit: Requests, budget: {limit: 4, period: Total}}']),
  );
  const serving = await serve();
  expect([await serving.ask('coder'), (await runTwoCalls()).out]).toEqual([200, '200 200\n']);
  expect([await serving.ask('coder'), await serving.ask('coder'), await serving.ask()]).toEqual([
    200, 429, 200,
  ]);
  expect((await usage()).out.match(/^test\/own +coder +\d+/gm)).toEqual([expect.stringMatching(/ 4$/)]);
});

it('a server with --state none counts separately', async () => {
  const serving = await serve('--state', 'none');
  expect([await serving.ask(), await serving.ask(), (await runTwoCalls()).out]).toEqual([
    200,
    200,
    '200 200\n',
  ]);
});

it('--shared-state cannot be combined with --listen', async () => {
  const words = ['serve', '--policies', folder.pathOf('p.yaml'), '--shared-state', '--listen', '127.0.0.1:0'];
  expect(await flyball(words, { env })).toMatchObject({
    code: 2,
    err: expect.stringContaining('--shared-state cannot be combined with --listen'),
  });
});
