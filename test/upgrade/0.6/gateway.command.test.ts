// The state folder, decision log and tokens of a gateway of version 0.6.

import { expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { call, say } from '../../../examples/provider/script/script.ts';
import { flyball, startServe } from '../../cli/flyball.ts';
import { CHAT, chat } from '../../cli/gateway/gateway.ts';
import { readStatus } from '../../send-call.ts';
import { until } from '../../sidecar/until.ts';
import { folderOf } from '../../temporary-folder.ts';
import { copyState, EXPECTED, readJson, readSample, samplePath } from './sample.ts';

const { claims, denial, stops, usage } = EXPECTED.gateway;

it('the usage history, the stops and a logged denial are unchanged', async () => {
  const { env } = copyState('gateway-state');
  expect(await readJson('usage --period 2027 --by user,agent', env)).toMatchObject(usage);
  expect(await readJson('stops', env)).toMatchObject(stops);
  expect(await readJson(`explain ${denial.decision.id} --from decisions.jsonl`)).toMatchObject(denial);
});

it('a gateway accepts the tokens, and keeps their budgets, a top-up, a revocation and a stop on an action', async () => {
  const { state, env } = copyState('gateway-state');
  const provider = await createProvider({
    script: ({ tools }) => [tools.length > 0 ? call('git_push', {}) : say('Hello.')],
  });
  onTestFinished(() => provider.close());
  const keyFile = folderOf({ key: 'sk-of-the-gateway' }).pathOf('key');
  const server = await startServe(
    [
      ...['--policies', samplePath('gateway.yaml'), '--state', state, '--page-port', 'off'],
      ...['--listen', '127.0.0.1:0', '--plain-http', '--token-keys', samplePath('tokens/keys.pem')],
      ...['--confirmation', 'none'],
    ],
    { ...env, OPENAI_BASE_URL: provider.openaiBaseUrl, FLYBALL_PROVIDER_KEYS: `openai=${keyFile}` },
  );
  onTestFinished(() => server.stop('SIGKILL'));
  const [, url] = /can connect at (http:[/\d.:]+\d)/.exec(await server.said('can connect at')) ?? [];
  const send = (user: string, path = '', body: object = CHAT) =>
    chat(url + path, { authorization: `Bearer ${readSample(`tokens/${user}.token`).trim()}` }, body);
  const reasonOf = async (pending: Promise<Response>) => {
    const status = await readStatus(pending);
    return (await pending).headers.get('flyball-reason') ?? status;
  };

  const ann = [];
  for (let calls = 0; calls < 4; calls++) ann.push(await reasonOf(send('ann')));
  expect(ann).toEqual([200, 200, 200, 'BUDGET_EXHAUSTED']);
  expect(await reasonOf(send('bob', '/@scraper'))).toBe('BUDGET_EXHAUSTED');
  expect((await flyball(['usage'], { env })).out).toMatch(/scraper, bob +7 +5 +2 /);

  const tools = [{ type: 'function', function: { name: 'git_push' } }];
  const push = await (await send('bob', '/@coder', { ...CHAT, tools })).text();
  expect(push).toContain('a release freeze');
  expect(push).not.toContain('"tool_calls":');

  expect(await readStatus(send('carl'))).toBe(401);
  expect(await flyball(['resume', '--key', `claim:jti=${claims.carl.jti}`], { env })).toMatchObject({
    code: 0,
  });
  expect(
    await until(
      () => readStatus(send('carl')),
      (status) => status !== 401,
    ),
  ).toBe(200);
});
