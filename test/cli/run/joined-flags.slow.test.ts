// `flyball run --join` with the flags of the quick start, against real server processes.

import { expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { type Conversation, call as toolCall } from '../../../examples/provider/script/script.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { startRecorder } from '../../sidecar/tasks/world.ts';
import { folderOf } from '../../temporary-folder.ts';
import { startInternet } from '../capture/internet.ts';
import { flyball, nodeCommand, startFlyball, startServe } from '../flyball.ts';
import { CHAT, startGateway } from '../gateway/gateway.ts';

const POLICY = policyOf(['{name: all, unit: Requests, budget: {limit: 99, period: Day}}']);
const KEY = 'secret-0123456789abcdef';

const post = (url: string): string =>
  `curl -so /dev/null -w '%{http_code} ' -H "authorization: Bearer $OPENAI_API_KEY" -H content-type:application/json -d '${JSON.stringify(CHAT)}' ${url}/chat/completions`;

it('a daily budget can be topped up, keys are held, and the shared history has each call once', async () => {
  const internet = await startInternet();
  onTestFinished(internet.close);
  const env = {
    HTTPS_PROXY: internet.proxyUrl,
    NODE_EXTRA_CA_CERTS: internet.caFile,
    XDG_STATE_HOME: folderOf({}).path,
  };
  const policies = folderOf({ 'p.yaml': POLICY }).path;
  const serve = await startServe(['--policies', policies, '--shared-state', '--forward-proxy'], env);
  onTestFinished(() => serve.stop());
  const flags =
    '--agent coder --budget 0.000001/day --confirmation none --hold-keys --forward-proxy --capture all';
  const call = post('https://api.openai.com/v1');
  const script = `${call}; ${call}; echo waiting >&2; read _; ${call}; echo $OPENAI_API_KEY`;
  const run = startFlyball(['run', '--join', serve.url, ...flags.split(' '), '--', 'sh', '-c', script], {
    env: { ...env, OPENAI_API_KEY: KEY },
    keepsInput: true,
  });
  await run.said('waiting\n');
  const added = await flyball(['budget', 'add', 'daily-budget', '1', '--agent', 'coder'], {
    env,
  });
  run.process.stdin?.end('\n');
  expect(added).toMatchObject({ code: 0, err: expect.any(String) });
  const { out } = await run.finished;
  expect(out).toMatch(/^200 429 200 (?!secret)/);
  expect(internet.requests.map(({ headers }) => headers.authorization)).toEqual(
    Array(2).fill(`Bearer ${KEY}`),
  );
  serve.process.kill();
  await serve.finished;
  const { out: history } = await flyball(['usage', '--since', '1d', '--json'], { env });
  expect(JSON.parse(history).rows).toMatchObject([{ calls: 2, denied: 1 }]);
});

it("a run's limit applies in front of a gateway", async () => {
  const gateway = await startGateway(POLICY);
  onTestFinished(gateway.close);
  const member = [
    '--join',
    gateway.url.origin,
    '--token',
    await gateway.tokenFile('ann'),
    '--ca',
    gateway.authority.certFile,
  ];
  const call = `${post('$OPENAI_BASE_URL')} -H x-stainless-timeout:2`;
  const { out } = await flyball(
    [
      'run',
      ...member,
      '--calls-per-minute',
      '1',
      '--',
      'sh',
      '-c',
      `${call}; ${call}; curl -s $FLYBALL_URL/v1/usage`,
    ],
    { env: gateway.env },
  );
  expect(out).toMatch(/^200 429 .*"admitted": ?1,.*"refused": ?0/s);
});

it('if both sidecars deny a tool call in one response, the model learns of each denial once', async () => {
  const names = ['by_run', 'by_server', 'allowed'];
  let entries: Conversation['entries'] = [];
  const provider = await createProvider({
    script: (conversation) => {
      ({ entries } = conversation);
      return entries.length === 1
        ? names.map((name) => toolCall(name, {}))
        : [{ kind: 'text', text: 'done' }];
    },
  });
  onTestFinished(() => provider.close());
  const env = { OPENAI_BASE_URL: provider.openaiBaseUrl, XDG_STATE_HOME: folderOf({}).path };
  const { out: policy } = await flyball(['run', '--deny-tools', 'by_server', '--print-policy']);
  const serve = await startServe(['--policies', folderOf({ 'p.yaml': policy }).path, '--shared-state'], env);
  onTestFinished(() => serve.stop());
  const tools = names.map((name) => ({ type: 'function', function: { name, parameters: {} } }));
  const agent = nodeCommand(`const body = ${JSON.stringify({ ...CHAT, max_completion_tokens: 999, tools })};
    const ask = () => fetch(process.env.OPENAI_BASE_URL + '/chat/completions',
      { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });
    const { message } = (await (await ask()).json()).choices[0];
    body.messages.push(message, ...message.tool_calls.map(({ id }) => ({ role: 'tool', tool_call_id: id, content: 'ok' })));
    console.log(message.tool_calls.map((each) => each.function.name).join(), (await ask()).status);`);
  const { out } = await flyball(['run', '--join', serve.url, '--deny-tools', 'by_run', '--', ...agent], {
    env,
  });
  expect(out).toBe('allowed 200\n');
  expect(entries.flatMap((entry) => (entry.kind === 'call' ? entry.name : []))).toEqual(names);
});

it('the flags of a joined run deny a skill of an A2A agent, and so do the policies of the server', async () => {
  const remote = await startRecorder((response) => response.end('{}'));
  const { out: policy } = await flyball(['run', '--deny-tools', 'by_server', '--print-policy']);
  const args = ['--policies', folderOf({ 'p.yaml': policy }).path, '--upstream', `peer=${remote.url}`];
  const env = { XDG_STATE_HOME: folderOf({}).path };
  const serve = await startServe(args, env);
  onTestFinished(() => serve.stop());
  const agent = nodeCommand(`for (const skillId of ['allowed', 'By_Run', 'by_server']) {
    const params = { message: { parts: [], metadata: { skillId } } };
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'message/send', params });
    const response = await fetch(process.env.FLYBALL_URL + '/upstream/peer/', { method: 'POST', body });
    console.log(response.status, (await response.json()).error?.data.flyball.reason);
  }`);
  const { out } = await flyball(['run', '--join', serve.url, '--deny-tools', 'by_run', '--', ...agent], {
    env,
  });
  expect([out, remote.calls.length]).toEqual([
    '200 undefined\n403 TOOL_RESTRICTED\n403 TOOL_RESTRICTED\n',
    1,
  ]);
});
