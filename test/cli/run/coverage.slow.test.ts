// How a run's summary reports ungoverned traffic. The agent reaches all hosts through a mock proxy.

import { createServer } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../lib/runtime/listen.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { startInternet } from '../capture/internet.ts';
import { flyball, nodeCommand, runWords } from '../flyball.ts';

const AGENT = `${import.meta.dirname}/../capture/agents/node-agent.ts`;
const GOVERNED = 'fetch https://api.openai.com/v1/chat/completions';

const limit = (match: string, most = 9): string =>
  `{name: calls, unit: Requests, match: ${match}, rates: [{limit: ${most}, window: 1m}]}`;

const ALL_CALLS = { test: policyOf([limit('{}')]) };

async function run(steps: readonly string[], flags: readonly string[], policies: object = ALL_CALLS) {
  const internet = await startInternet();
  onTestFinished(internet.close);
  const files = Object.entries(policies).map(([name, text]) => [
    `${name}.yaml`,
    text.replace('name: test', `name: ${name}`),
  ]);
  const command = [process.execPath, AGENT, ...steps];
  return flyball(
    runWords(folderOf(Object.fromEntries(files)).path, ['--require-governed', ...flags], command),
    {
      env: { HTTPS_PROXY: internet.proxyUrl, NODE_EXTRA_CA_CERTS: internet.caFile },
    },
  );
}

it('a model call to an unknown host fails the run even if other calls were governed, and the suggested flag fixes it', async () => {
  const steps = [GOVERNED, 'proxied https://gateway.test/api/v1/chat/completions'];
  const bypassed = await run(steps, []);
  expect([bypassed.code, bypassed.err]).toEqual([
    1,
    expect.stringContaining('--require-governed: calls bypassed the sidecar at gateway.test'),
  ]);
  const flag = /--upstream \S+/.exec(bypassed.err)?.[0].split(' ') ?? [];
  const governed = await run(steps, [...flag, '--summary', 'json']);
  expect(JSON.parse(governed.err)).toMatchObject({
    exitCode: 0,
    governedCalls: 2,
    bypasses: [],
    otherHosts: [],
  });
});

it('an ordinary host is listed, and does not fail the run', async () => {
  const { code, err } = await run([GOVERNED, 'proxied https://other.test/forms'], []);
  expect([code, err]).toEqual([
    0,
    expect.stringMatching(/other hosts, not governed: other\.test\n.*--upstream other=https:\/\/other\.test/),
  ]);
});

it('policies that matched no call are reported, and a denied call counts as governed', async () => {
  const { err } = await run([GOVERNED], ['--summary', 'json'], {
    denies: policyOf([limit('{}', 0)]),
    fits: policyOf([limit('{models: ["gpt-4o*"]}')]),
    typo: policyOf([limit('{models: ["gtp-4o*"]}')]),
    condition: policyOf([limit(`{when: "call.model == 'o3'"}`)]),
    selector: policyOf([limit('{}')], '  selector: {matchLabels: {app: other}}\n'),
  });
  expect(JSON.parse(/\{"exitCode".*/.exec(err)?.[0] ?? err)).toMatchObject({
    exitCode: 0,
    governedCalls: 1,
    unmatchedPolicies: ['condition', 'selector', 'typo'].map((name) => expect.stringContaining(name)),
  });
});

const ANY_PORTS = ['run', '--port', '0', '--health-port', '0'];

it.each([
  [['--require-governed', '--summary', 'none'], 0, 1],
  [['--require-governed'], 7, 7],
  [[], 0, 0],
])(
  'with no governed call, flags %j and command exit code %i, the run exits with %i',
  async (flags, own, expected) => {
    const { code, err } = await flyball([...ANY_PORTS, ...flags, '--', 'sh', '-c', `exit ${own}`]);
    expect([code, err.includes('--require-governed: no call was governed')]).toEqual([
      expected,
      flags.length > 0,
    ]);
  },
);

it('a node:http request to a local model server is reported, even if the agent is killed', async () => {
  const server = createServer((_, response) => response.end());
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${await listen(server, '127.0.0.1', 0)}`;
  const script = `import { request } from 'node:http';
    request('${url}/v1/messages?key=SECRET', { method: 'POST' }, () => process.kill(process.pid, 'SIGKILL')).end();`;
  const { err } = await flyball([...ANY_PORTS, '--', ...nodeCommand(script)]);
  expect(err).toContain(`--upstream server-anthropic=anthropic+${url}\n`);
  expect(err).not.toContain('SECRET');
});
