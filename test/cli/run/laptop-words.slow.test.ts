// What a person reads on a laptop when a provider is offline, a route is denied and a budget ends.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { findFreePorts } from '../../../examples/processes/free-port.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import { createFolder } from '../../folder.ts';
import { flyball, nodeCommand, startFlyball } from '../flyball.ts';

const AGENT = `
const { OPENAI_BASE_URL: openai, ANTHROPIC_BASE_URL: anthropic, FLYBALL_URL: sidecar } = process.env;
const post = (url, model) => fetch(url, {
  method: 'POST',
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify({ model, max_tokens: 50, messages: [{ role: 'user', content: 'word '.repeat(3000) }] }),
}).then(async (response) => (await response.text(), response));
const failed = await post(anthropic + '/v1/messages', 'claude-sonnet-4-5');
await new Promise((done) => new WebSocket(sidecar.replace('http', 'ws') + '/upstream/offline/responses').addEventListener('error', done));
await post(openai + '/datalake/sk-4f9a/events?key=secret', 'gpt-5');
await post(sidecar + '/nowhere/sk-4f9a?key=secret', 'gpt-5');
while ((await post(openai + '/chat/completions', 'gpt-5')).ok);
console.log(failed.headers.get('flyball-decision'), sidecar, 'done');
for await (const _ of process.stdin);`;

const state = createFolder();
/** Two addresses at which nothing listens. */
let hosts: readonly string[] = [];
const seen = { run: '', failed: '', denied: '', top: '', added: '', history: '', usage: '' };

beforeAll(async () => {
  const provider = await createProvider({});
  hosts = (await findFreePorts(2, '127.0.0.1')).map((port) => `127.0.0.1:${port}`);
  const env = { XDG_STATE_HOME: state.path };
  const upstreams = [
    `openai=${provider.openaiBaseUrl}`,
    `anthropic=http://${hosts[0]}`,
    `offline=openai+http://${hosts[1]}/v1`,
  ];
  const flags = ['--budget', '0.02', '--port', '0', '--health-port', '0', '--confirmation', 'none'];
  const words = ['run', ...flags, ...upstreams.flatMap((each) => ['--upstream', each])];
  const run = startFlyball([...words, '--', ...nodeCommand(AGENT)], { env, keepsInput: true });
  const [failedId = '', url = ''] = (await run.printed('done')).split(' ');
  const ask = async (...command: string[]): Promise<string> => (await flyball(command, { env })).out;
  seen.top = await ask('top', '--once', '--url', new URL(url).origin);
  seen.added = await ask('budget', 'add', 'run-budget', '2');
  run.process.stdin?.end();
  seen.run = (await run.finished).err;
  [seen.failed, seen.denied, seen.history, seen.usage] = await Promise.all([
    ask('explain', failedId),
    ask('explain'),
    ask('budget', 'history'),
    ask('usage', '--since', '2d'),
  ]);
  await provider.close();
});
afterAll(() => state.remove());

it('an unreachable provider is named, with the command that checks the connection', () => {
  for (const text of [seen.run, seen.failed])
    expect(text).toMatch(new RegExp(`could not connect to ${hosts[0]}\\.[^]*flyball doctor --connect`));
  expect(seen.run).toContain(`could not open a WebSocket to ${hosts[1]}.`);
});

it('an unreachable provider is not counted as a denial', () => {
  expect(seen.run.match(/was denied \(\w+\)/g)).toEqual(
    ['ROUTE_NOT_METERED', 'UNKNOWN_ROUTE', 'BUDGET_EXHAUSTED'].map((reason) => `was denied (${reason})`),
  );
  expect(seen.run).toMatch(/^total +\d+ +0 +3 /m);
  expect(seen.usage).toMatch(/^node +\d+ +0 +3 /m);
});

it('a denied route is named, without its query and ids', () => {
  expect(seen.run).toMatch(/cannot meter on this route.*POST \S*\/datalake\/\*\/events, /);
  expect(seen.run).toContain('(POST /nowhere/*)');
  expect(seen.run).not.toMatch(/secret|4f9a/);
});

it.each(['denied', 'top', 'added', 'history'] as const)(
  'the output %s calls a run a run, not a pod',
  (name) => {
    expect(seen[name]).toMatch(/(?:per|of) run\b|run=/);
    expect(seen[name]).not.toContain('pod');
  },
);

it.each(['run', 'denied', 'top', 'added', 'usage'] as const)(
  'the output %s has more than two decimals only for a fraction of a cent',
  (name) => {
    expect(seen[name]).toMatch(/\d\.\d\d\b/);
    expect(seen[name].replaceAll(/127\.[\d.]+/g, '')).not.toMatch(/\d\.(?!00)\d{3}/);
  },
);
