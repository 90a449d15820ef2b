// The same requests and commands, sent to the real 0.7 and to this version. Each keeps its status, headers and JSON keys.
// The views are those of `surface.json`.

import { generateKeyPairSync } from 'node:crypto';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { FLYBALL, flyball, startServe } from '../../cli/flyball.ts';
import { CHAT } from '../../cli/gateway/gateway.ts';
import { sendCall } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { HASTY } from '../../sidecar/steps/approvals/world.ts';
import { until } from '../../sidecar/until.ts';
import { folderOf } from '../../temporary-folder.ts';
import { MixedCluster } from '../mixed-cluster.ts';
import { BUILD_MS, buildRelease } from '../release.ts';
import { readSample } from './sample.ts';

const ROUTES = JSON.parse(readSample('surface.json')).routes as Record<string, object>;

const POLICY = policyOf(
  [
    '{name: day, per: [agent], match: {kinds: [LLM]}, unit: Requests, budget: {limit: 2, period: Day}}',
    '{name: spend, per: [user], unit: USD, match: {kinds: [LLM]}, budget: {limit: 5, period: Total}}',
    '{name: tools, match: {tools: [search]}, unit: ToolCalls, rates: [{limit: 100, window: 1m}]}',
  ],
  `  restrictedTools: [erase]
  requireApproval: [{tools: [pay]}]
  longRunning: [{tools: [report], after: 1s}]
`,
);

let released: string;
beforeAll(async () => {
  released = await buildRelease();
}, BUILD_MS);

/** The path and type of each value. A null may become any type, so it has only its path. */
function listKeys(value: unknown, path = ''): string[] {
  if (value === null) return [path];
  if (Array.isArray(value))
    return [path, `${path}:list`, ...value.flatMap((item) => listKeys(item, `${path}[]`))];
  if (typeof value !== 'object') return [path, `${path}:${typeof value}`];
  return [path, ...Object.entries(value).flatMap(([key, item]) => listKeys(item, `${path}.${key}`))];
}

/** Records the facts about each response and output of one version, by the name of its request or command. */
function createRecorder(file: string, env: NodeJS.ProcessEnv = {}) {
  const facts = new Set<string>();
  const record = (name: string, ofHead: readonly string[], text: string) => {
    // Some commands print one value on each line.
    const values = /^[[{]/.test(text) ? text.split(/\n(?=\{)/).map((json) => JSON.parse(json)) : [];
    for (const fact of [...ofHead, ...values.flatMap((value) => listKeys(value))])
      facts.add(`${name} ${fact}`);
    return values[0];
  };
  const request = async (name: string, pending: Promise<Response>) => {
    const response = await pending;
    const headers = [...response.headers.keys()].filter((header) =>
      /flyball|ratelimit|retry|etag/.test(header),
    );
    return record(name, [String(response.status), ...headers], await response.text());
  };
  const command = async (...words: string[]) => {
    const { code, out } = await flyball(words, { file, env });
    return record(words.filter((word) => /^[a-z-]+$/.test(word)).join(' '), [`exit ${code}`], out);
  };
  /** Reads each view of `surface.json` that has no id in its path. */
  const views = async (group: string, url: string, { prefix = '', headers = {} } = {}) => {
    const paths = Object.keys(ROUTES[group] ?? {}).flatMap(
      (name) => new RegExp(`^${prefix}GET (/(?!.*ID)\\S*)$`).exec(name)?.[1] ?? [],
    );
    for (const path of paths) await request(`${group} ${path}`, fetch(url + path, { headers }));
  };
  return { facts, request, command, views };
}

async function startProvider() {
  const provider = await createProvider();
  onTestFinished(provider.close);
  return provider;
}

/** Like the two functions below, it makes calls and takes actions. `look` then reads the views. */
async function useSidecar(file: string) {
  const provider = await startProvider();
  const folder = folderOf({ 'policy.yaml': POLICY });
  const env = { XDG_STATE_HOME: folder.path, OPENAI_BASE_URL: `${provider.url}/v1` };
  const { facts, request, command, views } = createRecorder(file, env);
  const [policy, log] = [folder.pathOf('policy.yaml'), folder.pathOf('log.jsonl')];
  const words = [
    ...['--policies', policy, '--agent', 'coder', '--state', folder.pathOf('state'), '--decision-log', log],
    ...['--upstream', `web=${provider.url}/tools`, '--confirmation', 'none', '--page-port', '0'],
  ];
  const { url, said, stop } = await startServe(words, env, file);
  onTestFinished(() => stop('SIGKILL'));
  const chat = (name: string) =>
    request(
      name,
      sendCall(`${url}/openai/v1/chat/completions`, CHAT, { ...HASTY, authorization: 'Bearer key' }),
    );
  const tool = (name: string, headers: Record<string, string> = HASTY) =>
    request(name, sendCall(`${url}/upstream/web/${name}`, {}, headers));

  for (const name of ['allowed', 'allowed']) await chat(name);
  const { decisionId } = (await chat('used up')).error.flyball;
  // This view has an agent's latest decision, which has a violation only now.
  await request('sidecar /v1/top', fetch(`${url}/v1/top`));
  for (const name of ['search', 'erase', 'pay']) await tool(name);
  await request('decision', fetch(`${url}/v1/decisions/${decisionId}`));
  const { links } = (await tool('report', { prefer: 'respond-async, wait=0' })).task;
  await request('task', fetch(url + links.self, { headers: { prefer: 'wait=30' } }));
  await request('cancel', sendCall(url + links.cancel));
  const { id } = await command('approvals', '--json');
  await request(
    'approve',
    sendCall(`${url}/v1/approvals/approve?id=${id}&by=bob`, null, { 'flyball-code': 'any' }),
  );
  await command('budget', 'add', 'day', '1', '--agent', 'coder', '--json');
  await command('stop', '--agent', 'coder', '--reason', 'test');
  await chat('stopped');

  const page = /http:\/\/127\.0\.0\.1:\d+(?=\/\s)/.exec(await said('eb UI'))?.[0] ?? '';
  const look = async () => {
    await views('sidecar', url);
    await views('sidecar', page, { prefix: 'page ' });
    for (const words of [
      ['top'],
      ['usage'],
      ['stops'],
      ['stops', '--history'],
      ['approvals', '--history'],
      ['budget', 'history'],
      ['explain', decisionId],
      ['check', policy],
    ])
      await command(...words, '--json');
    await command('simulate', policy, '--from', log, '--json');
  };
  return { facts, look };
}

async function useGateway(file: string) {
  const provider = await startProvider();
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const folder = folderOf({
    'policy.yaml': POLICY,
    'keys.pem': publicKey.export({ type: 'spki', format: 'pem' }),
    'signing.key': privateKey.export({ type: 'pkcs8', format: 'pem' }),
    key: 'key',
  });
  const env = {
    XDG_STATE_HOME: folder.path,
    OPENAI_BASE_URL: `${provider.url}/v1`,
    FLYBALL_PROVIDER_KEYS: `openai=${folder.pathOf('key')}`,
  };
  const { facts, request, command, views } = createRecorder(file, env);
  const words = [
    ...['--policies', folder.pathOf('policy.yaml'), '--state', folder.pathOf('state'), '--page-port', 'off'],
    ...['--listen', '127.0.0.1:0', '--plain-http', '--token-keys', folder.pathOf('keys.pem')],
  ];
  const { said, stop } = await startServe(words, env, file);
  onTestFinished(() => stop('SIGKILL'));
  const url = /can connect at (\S+)/.exec(await said('TOKEN COMMAND'))?.[1] ?? '';
  const token = ['token', 'ann', '--key', folder.pathOf('signing.key'), '--budget', '1', '--claim', 'tier=a'];
  const headers = { authorization: `Bearer ${(await flyball(token, { file, env })).out.trim()}` };

  await request('allowed', sendCall(`${url}/openai/v1/chat/completions`, CHAT, headers));
  await request('no token', sendCall(`${url}/openai/v1/chat/completions`, CHAT));
  await request('wrong base URL', sendCall(`${url}/v1/chat/completions`, CHAT, headers));
  const look = async () => {
    await views('gateway', url, { headers });
    await command('tokens', '--json');
  };
  return { facts, look };
}

async function useControlPlane(file: string) {
  const provider = await startProvider();
  const cluster = await MixedCluster.start(POLICY, { web: `${provider.url}/tools` });
  onTestFinished(() => cluster.close());
  await cluster.startReplica('a', file);
  await cluster.startSidecar('pod', file);
  const { facts, command, views } = createRecorder(file);
  await until(
    async () => {
      await (await sendCall(cluster.urlOf('pod', 'web', 'search') ?? '', {}, HASTY)).text();
      return (await cluster.viewsOf('a')).shares.leases;
    },
    (leases) => leases.length > 0,
  );
  await command('stop', '--agent', 'other', '--control', cluster.healthOf('a'));
  return { facts, look: () => views('control', cluster.healthOf('a')) };
}

it.each([
  ['a sidecar', useSidecar, 'sidecar /v1/page/activity .acts[].who:string'],
  ['a gateway', useGateway, 'tokens --json .capUsd:string'],
  ['a control plane', useControlPlane, 'control /v1/shares .leases[].burst:number'],
])('%s keeps the statuses, headers and JSON keys of 0.7', async (_, use, example) => {
  const [before, now] = [await use(released), await use(FLYBALL)];
  await before.look();
  expect(before.facts).toContain(example);
  // Usage reaches the history and the log some time after a call.
  await expect.poll(() => now.look().then(() => [...before.facts.difference(now.facts)])).toEqual([]);
});
