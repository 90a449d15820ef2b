// Tests the life of a key with the commands that an operator runs: on one machine, and with a control plane.

import { createPrivateKey } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { dirname } from 'node:path';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { decodeJwt, SignJWT } from 'jose';
import OpenAI from 'openai';
import { OpenAIRealtimeWebSocket } from 'openai/realtime/websocket';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { type KeyRecord, MAX_RECORDS_OF_KIND } from '../../../core/gateway/key-record.ts';
import { scriptOf } from '../../../e2e/manual.ts';
import { MAX_RECORDS_PER_WRITE } from '../../../lib/admin/key-requests.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { SharedKeys } from '../../../operator/gateway/shared-keys.ts';
import { SqliteKeyStore } from '../../../sidecar/state/sqlite-key-store.ts';
import { createFolder } from '../../folder.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { createMemoryStore } from '../../operator/store/memory-store.ts';
import { readStatus } from '../../send-call.ts';
import { createSigner } from '../../sidecar/front-ends/gateway/callers.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { testClock } from '../../time/test-clock.ts';
import { FLYBALL, flyball, startFlyball, startServe } from '../flyball.ts';
import { createKubectl } from '../kubectl.ts';
import { CHAT, chat } from './gateway.ts';

const PROVIDER_KEY = 'sk-the-key-of-the-gateway';
const POLICY = policyOf(['{name: all, unit: Concurrency, max: 10}']);

function* endlessEvents(): Generator<string> {
  for (;;) yield `data: ${JSON.stringify({ choices: [{ delta: { content: 'and '.repeat(1_250) } }] })}\n\n`;
}

/** Each call costs $0.25 with gpt-5-mini. */
const USAGE = { prompt_tokens: 0, completion_tokens: 125_000, total_tokens: 125_000 };
const provider = createServer(async (request, response) => {
  const { model, stream } = JSON.parse(await text(request));
  if (stream) {
    response.setHeader('content-type', 'text/event-stream');
    await pipeline(endlessEvents(), response).catch(() => undefined);
    return;
  }
  response
    .setHeader('content-type', 'application/json')
    .end(JSON.stringify({ model, choices: [], usage: USAGE }));
});
const sockets = new WebSocketServer({ server: provider }).on('connection', (socket, { url }) => {
  if (url?.includes('realtime'))
    socket.send(JSON.stringify({ type: 'session.created', session: { model: 'gpt-realtime' } }));
  socket.on('message', () => {
    const response = {
      id: 'resp_1',
      output: [],
      status: 'completed',
      usage: { input_tokens: 1, output_tokens: 1 },
    };
    socket.send(JSON.stringify({ type: 'response.completed', response }));
  });
});
let providerUrl: string;
beforeAll(async () => {
  providerUrl = `http://127.0.0.1:${await listen(provider, '127.0.0.1', 0)}/v1`;
});
afterAll(() => void provider.close());

async function startKeyedGateway(kind: 'machine' | 'control', policy = POLICY, world = new ControlWorld()) {
  const signer = createSigner();
  const folder = createFolder({
    'signing.key': signer.privateKey,
    'keys.pem': signer.publicKey,
    'provider.key': PROVIDER_KEY,
    'policy.yaml': policy,
  });
  const env = {
    XDG_STATE_HOME: folder.pathOf('home'),
    XDG_RUNTIME_DIR: folder.path,
    FLYBALL_CONFIRMATION: 'none',
  };
  const control = kind === 'control' ? await world.start(policy) : undefined;
  const place = control === undefined ? [] : ['--control', `http://127.0.0.1:${control.healthPort}`];
  const flags = [
    ...(control === undefined
      ? ['--policies', folder.pathOf('policy.yaml'), '--page-port', 'off']
      : ['--control', `http://${control.address}`, '--pod', 'gateway']),
    ...[
      '--listen',
      '127.0.0.1:0',
      '--plain-http',
      '--token-keys',
      folder.pathOf('keys.pem'),
      '--state',
      folder.pathOf('state'),
    ],
  ];
  const serverEnv = {
    ...env,
    OPENAI_BASE_URL: providerUrl,
    FLYBALL_PROVIDER_KEYS: `openai=${folder.pathOf('provider.key')}`,
  };
  const start = async () => {
    const server = await startServe(flags, serverEnv);
    const said = await server.said('TOKEN COMMAND');
    return {
      server,
      url: /can connect at (\S+)/.exec(said)?.[1] ?? '',
      metrics: /metrics on (\S+)/.exec(said)?.[1] ?? '',
    };
  };
  const run = (...words: string[]) => flyball([...words, ...place], { env });
  const statusOf = (token: string, { prefix = '', model = CHAT.model } = {}) =>
    readStatus(chat(gateway.url + prefix, { authorization: `Bearer ${token}` }, { ...CHAT, model }));
  const gateway = {
    ...(await start()),
    signer,
    env,
    serverEnv,
    folder,
    world,
    control,
    run,
    statusOf,
    issue: async (...words: string[]) => {
      const { out, err } = await run('token', ...words, '--key', folder.pathOf('signing.key'));
      return { token: out.trim(), id: String(decodeJwt(out).jti), err };
    },
    /** Polls without spending anything. */
    untilRejected: (token: string) =>
      until(
        () =>
          readStatus(
            fetch(`${gateway.url}/v1/about`, { headers: { authorization: `Bearer ${token}` } }),
          ).catch(() => 0),
        (status) => status === 401,
      ),
    listed: async () =>
      (await run('tokens', '--json')).out
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line)),
    restart: async () => {
      await gateway.server.stop();
      Object.assign(gateway, await start());
    },
    close: async () => {
      await gateway.server.stop('SIGKILL');
      await world.close();
      folder.remove();
    },
  };
  return gateway;
}

describe.each(['machine', 'control'] as const)('with the records of a %s', (kind) => {
  let gateway: Awaited<ReturnType<typeof startKeyedGateway>>;
  beforeAll(async () => {
    gateway = await startKeyedGateway(kind);
  });
  afterAll(() => gateway.close());

  it('a cap follows its user to a new token, is shown, and can be topped up', async () => {
    // This token is signed elsewhere, so the gateway learns of its cap from the first call.
    const first = await gateway.signer.sign({ user: 'carol', budget: '0.25' });
    expect([await gateway.statusOf(first.token), await gateway.statusOf(first.token)]).toEqual([200, 429]);
    const denied = await chat(gateway.url, { authorization: `Bearer ${first.token}` });
    expect(await denied.text()).toContain("ask the gateway's administrator");
    const second = await gateway.issue('carol');
    const other = await gateway.signer.sign({ user: 'dan' });
    expect([await gateway.statusOf(second.token), await gateway.statusOf(other.token)]).toEqual([429, 200]);
    const limitsOf = async (token: string) =>
      (await fetch(`${gateway.url}/v1/limits`, { headers: { authorization: `Bearer ${token}` } })).text();
    expect(await limitsOf(second.token)).toContain('user-cap');
    expect(await limitsOf(other.token)).not.toContain('user-cap');
    expect(await gateway.run('budget', 'add', 'user-cap', '0.25', '--user', 'carol')).toMatchObject({
      code: 0,
    });
    await until(
      () => gateway.statusOf(second.token),
      (status) => status === 200,
    );
    expect(await gateway.statusOf(second.token)).toBe(429);
  });

  it('a cap ends a stream that never ends by itself', async () => {
    const { token } = await gateway.issue('ivy', '--budget', '0.05');
    const endless = { model: CHAT.model, messages: CHAT.messages, stream: true };
    const response = await chat(gateway.url, { authorization: `Bearer ${token}` }, endless);
    expect((await response.text()).slice(-2_048)).toMatch(/ask the gateway's administrator.*BUDGET_OVERRUN/);
    await until(
      () => gateway.statusOf(token),
      (status) => status === 429,
    );
  });

  it('no token is issued if its cap would lose to one from a clock that is ahead', async () => {
    const ahead = await new SignJWT({ sub: 'hal', jti: 'ahead', iss: 'flyball', flyball_budget: '5' })
      .setProtectedHeader({ alg: 'EdDSA' })
      .setIssuedAt('1h')
      .setExpirationTime('2h')
      .sign(createPrivateKey(gateway.signer.privateKey));
    expect(await gateway.statusOf(ahead)).toBe(200);
    const key = gateway.folder.pathOf('signing.key');
    expect(await gateway.run('token', 'hal', '--budget', '1', '--key', key)).toMatchObject({
      code: 125,
      out: '',
      err: expect.stringContaining("check this machine's clock"),
    });
  });

  it('tokens lists each record with its last use and spend', async () => {
    const { token, id } = await gateway.issue(
      'ann',
      '--agent',
      'invoices',
      '--claim',
      'team=billing',
      '--budget',
      '20',
    );
    expect(await gateway.statusOf(token)).toBe(200);
    const listed = await until(
      async () => (await gateway.listed()).find((each) => each.id === id),
      (own) => own.spendUsd === '0.25',
    );
    const aString = expect.any(String);
    expect(listed).toEqual({
      id,
      user: 'ann',
      status: 'active',
      agent: 'invoices',
      claims: { team: 'billing' },
      issuer: aString,
      issued: aString,
      expires: aString,
      lastUse: aString,
      spendUsd: '0.25',
      capUsd: '20.00',
    });
    expect((await gateway.run('tokens')).out).toMatch(
      new RegExp(`${id} +ann +active +invoices +team=billing .* \\$0.25 +\\$20.00`),
    );
  });

  it("a recorded token reserves its agent's name before it is used", async () => {
    await gateway.issue('billing', '--agent', 'payroll');
    const { token } = await gateway.signer.sign({ user: 'eve' });
    await until(
      () => gateway.statusOf(token, { prefix: '/@payroll' }),
      (status) => status === 401,
    );
    expect(await gateway.statusOf(token, { prefix: '/@coder' })).toBe(200);
  });

  it('revoke takes an id, a token or a user, uses no stop, and rejects a mistyped id', async () => {
    const byId = await gateway.issue('ben');
    const [unrecorded, ofUser] = [await gateway.signer.sign({ user: 'ben' }), await gateway.issue('fay')];
    expect(await gateway.run('revoke', `${byId.id}0`)).toMatchObject({
      code: 1,
      err: expect.stringContaining('token id not found'),
    });
    for (const words of [[byId.id], [unrecorded.token], ['--user', 'fay']]) {
      const { code, out, err } = await gateway.run('revoke', ...words);
      expect({ code, printsToken: (out + err).includes('eyJ') }).toEqual({ code: 0, printsToken: false });
    }
    for (const { token } of [byId, unrecorded, ofUser]) await gateway.untilRejected(token);
    for (const user of ['ben', 'fay'])
      expect(await gateway.statusOf((await gateway.signer.sign({ user })).token)).toBe(200);
    expect(await gateway.listed()).toContainEqual(
      expect.objectContaining({ id: byId.id, status: 'revoked' }),
    );
    expect((await gateway.run('stops')).out).toBe('');
    expect(await (await fetch(gateway.metrics)).text()).toMatch(
      /flyball_gateway_auth_failures_total\{reason="revoked"\} [1-9]/,
    );
  });

  it('revoke --user fails for an unknown user, but still revokes their unused tokens', async () => {
    const { token } = await gateway.signer.sign({ user: 'unseen' });
    expect(await gateway.run('revoke', '--user', 'unseen')).toMatchObject({
      code: 1,
      out: '',
      err: expect.stringContaining('user "unseen" not found'),
    });
    await gateway.untilRejected(token);
  });

  it('revoke --user knows a user who has made calls with a token that has no record', async () => {
    const token = await new SignJWT({ iss: 'an identity provider', sub: 'guest' })
      .setProtectedHeader({ alg: 'EdDSA' })
      .setExpirationTime('1h')
      .sign(createPrivateKey(gateway.signer.privateKey));
    expect(await gateway.statusOf(token)).toBe(200);
    await until(
      () => gateway.run('revoke', '--user', 'guest'),
      ({ code }) => code === 0,
    );
    await gateway.untilRejected(token);
  });

  it('revocations and caps survive a restart, also while the control plane is down', async () => {
    const [revoked, valid] = [
      await gateway.issue('gus', '--budget', '3'),
      await gateway.signer.sign({ user: 'gus' }),
    ];
    await gateway.run('revoke', revoked.id);
    await gateway.untilRejected(revoked.token);
    await gateway.server.stop();
    await gateway.world.close();
    await gateway.restart();
    expect(await gateway.statusOf(revoked.token)).toBe(401);
    const limits = await fetch(`${gateway.url}/v1/limits`, {
      headers: { authorization: `Bearer ${valid.token}` },
    });
    expect(await limits.text()).toContain('user-cap');
  });
});

it('a replica that has lost its key records accepts no token, until the control plane is back', async () => {
  const gateway = await startKeyedGateway('control');
  onTestFinished(gateway.close);
  const [revoked, valid] = [await gateway.issue('ann'), await gateway.issue('ben')];
  await gateway.run('revoke', revoked.id);
  await gateway.untilRejected(revoked.token);
  await gateway.server.stop();
  await gateway.world.close();
  gateway.folder.write('state/control-keys.json', '');
  await gateway.restart();
  for (const { token } of [revoked, valid]) {
    const response = await fetch(`${gateway.url}/v1/usage`, {
      headers: { authorization: `Bearer ${token}` },
    });
    expect([response.status, response.headers.has('retry-after')]).toEqual([503, true]);
    expect(await response.text()).toContain('restore its connection to the control plane');
  }
  const readyStatus = () => readStatus(fetch(`${gateway.url}/readyz`));
  expect([await readyStatus(), await gateway.statusOf('not.a.token')]).toEqual([503, 401]);

  const port = Number(gateway.control?.address.split(':')[1]);
  await gateway.world.start(POLICY, { settings: { listen: { host: '127.0.0.1', port } } });
  await until(readyStatus, (status) => status === 200);
  expect([await gateway.statusOf(revoked.token), await gateway.statusOf(valid.token)]).toEqual([401, 200]);
}, 60_000);

it('revocations, caps and spending on the machine also hold once its gateway has a control plane', async () => {
  const alone = await startKeyedGateway('machine');
  onTestFinished(alone.close);
  const [before, after] = [await alone.issue('ann'), await alone.issue('ben')];
  await alone.run('revoke', before.id);
  // The token with carol's cap is never used, so only the machine's records can tell the gateway about it.
  await alone.issue('carol', '--budget', '0.25');
  const uncapped = await alone.issue('carol');
  const half = await alone.issue('dora', '--budget', '0.50');
  expect(await alone.statusOf(half.token)).toBe(200);
  await alone.server.stop();
  const control = await alone.world.start(POLICY);
  const server = await startServe(
    [
      ...['--control', `http://${control.address}`, '--listen', '127.0.0.1:0', '--plain-http'],
      ...['--token-keys', alone.folder.pathOf('keys.pem'), '--state', alone.folder.pathOf('state')],
    ],
    alone.serverEnv,
  );
  alone.server = server;
  alone.url = /can connect at (\S+)/.exec(await server.said('TOKEN COMMAND'))?.[1] ?? '';
  expect([await alone.statusOf(half.token), await alone.statusOf(half.token)]).toEqual([200, 429]);
  await alone.untilRejected(before.token);
  await alone.run('revoke', after.id);
  await alone.untilRejected(after.token);
  const revokedIds = async () =>
    (await control.admin.keyRecords({ namespace: 'default' })).flatMap((each) =>
      each.kind === 'revocation' ? each.id : [],
    );
  await expect.poll(async () => (await revokedIds()).sort()).toEqual([before.id, after.id].sort());
  expect([await alone.statusOf(uncapped.token), await alone.statusOf(uncapped.token)]).toEqual([200, 429]);
});

it("the machine's records never replace those of the control plane, even in a restart during an outage", async () => {
  const gateway = await startKeyedGateway('control');
  onTestFinished(gateway.close);
  const revoked = await gateway.issue('ann');
  const [ben, carol] = [await gateway.issue('ben'), await gateway.issue('carol')];
  for (const user of ['ben', 'carol']) await gateway.issue(user, '--budget', '0.25');
  await gateway.run('revoke', revoked.id);
  await gateway.untilRejected(revoked.token);
  await gateway.server.stop();
  await gateway.world.close();
  const local = new SqliteKeyStore(gateway.folder.pathOf('home/flyball'));
  const atMs = Date.now() + 60_000;
  const caps = Object.entries({ ben: undefined, carol: 500e6, dan: 7e6 });
  local.record(
    caps.map(([user, micros]) => ({ kind: 'cap', user, micros, atMs })),
    atMs,
  );
  local.close();
  await gateway.restart();
  expect(await gateway.statusOf(revoked.token)).toBe(401);
  for (const [{ token }, quota] of [
    [ben, '0.25'],
    [carol, '0.25'],
    [await gateway.signer.sign({ user: 'dan' }), '7.00'],
  ] as const) {
    const limits = await fetch(`${gateway.url}/v1/limits`, { headers: { authorization: `Bearer ${token}` } });
    expect(await limits.json()).toMatchObject({
      limits: expect.arrayContaining([expect.objectContaining({ limit: 'user-cap', quota })]),
    });
  }
});

describe('without a store', () => {
  const folder = createFolder({ 'signing.key': createSigner().privateKey });
  afterAll(() => folder.remove());
  const issue = (...words: string[]) =>
    flyball(['token', 'ann', '--key', folder.pathOf('signing.key'), ...words]);

  it('token prints a token and warns, but revoke fails', async () => {
    const { code, out, err } = await issue('--budget', '20');
    expect({ code, budget: decodeJwt(out).flyball_budget }).toEqual({ code: 0, budget: '20.00' });
    expect(err).toContain('warning: no record was written');
    expect(await flyball(['revoke', out.trim()])).toMatchObject({
      code: 125,
      err: expect.stringContaining('--control URL'),
    });
  });

  it('no token is issued if a control plane does not record its cap', async () => {
    const closed = createServer((_, response) => response.writeHead(404).end());
    onTestFinished(() => void closed.close());
    const control = `http://127.0.0.1:${await listen(closed, '127.0.0.1', 0)}`;
    expect(await issue('--budget', '20', '--control', control)).toMatchObject({
      code: 125,
      out: '',
      err: expect.stringContaining('upgrade the replica'),
    });
  });

  it.each([
    ['--claim', 'sub=root', 'reserved claim "sub"'],
    ['--claim', 'flyball_budget=none', 'reserved claim'],
    ['--budget', '5/day', 'write a policy'],
  ])('%s %s is a usage error', async (flag, value, message) => {
    expect(await issue(flag, value)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
  });
});

it("the guide's commands cap, top up, list and revoke a key", async () => {
  const gateway = await startKeyedGateway('machine');
  onTestFinished(gateway.close);
  const run = async (script: string) => {
    const env = { ...gateway.env, PATH: `${dirname(FLYBALL)}:${process.env.PATH}` };
    const finished = await flyball(['-ec', script], { file: 'sh', env, cwd: gateway.folder.path });
    expect(finished).toMatchObject({ code: 0 });
    return finished.out;
  };
  const readToken = () => readFileSync(gateway.folder.pathOf('carol.token'), 'utf8').trim();
  const [issue = '', topUp = ''] = scriptOf('docs/guides/api-key-with-a-cap.md#cap-a-user').split('\n');
  await run(issue);
  const first = readToken();
  expect(await gateway.statusOf(first)).toBe(200);
  await run(topUp);
  await run(scriptOf('docs/guides/api-key-with-a-cap.md#put-keys-into-teams-or-tiers'));
  const places = { '0b9d6c1e-7f0a-4c55-9a3e-2f6d8e41c7b2': String(decodeJwt(first).jti) };
  expect(await run(scriptOf('docs/guides/api-key-with-a-cap.md#list-and-revoke-tokens', places))).toContain(
    'tier=standard',
  );
  for (const token of [first, readToken()]) await gateway.untilRejected(token);
});

it("the guide's gateway for one machine enforces a cap", async () => {
  const folder = createFolder({ 'openai.key': PROVIDER_KEY });
  onTestFinished(folder.remove);
  const env = {
    PATH: `${dirname(FLYBALL)}:${process.env.PATH}`,
    XDG_STATE_HOME: folder.pathOf('home'),
    XDG_RUNTIME_DIR: folder.path,
    FLYBALL_CONFIRMATION: 'none',
    OPENAI_BASE_URL: providerUrl,
  };
  const options = { file: 'sh', env, cwd: folder.path };
  const start = scriptOf('docs/guides/api-key-with-a-cap.md#start-a-gateway', {
    'flyball serve': 'exec flyball serve --port 0 --health-port 0 --page-port off',
    ':15443': ':0',
  });
  const server = startFlyball(['-ec', start], options);
  onTestFinished(() => server.stop());
  const url = /can connect at (\S+)/.exec(await server.said('TOKEN COMMAND'))?.[1] ?? '';
  const cap = scriptOf('docs/guides/api-key-with-a-cap.md#cap-a-user', { '--budget 20': '--budget 0.25' });
  const [issue = '', topUp = ''] = cap.split('\n');
  expect(await flyball(['-ec', issue], options)).toMatchObject({ code: 0 });
  const headers = { authorization: `Bearer ${readFileSync(folder.pathOf('carol.token'), 'utf8').trim()}` };
  expect(await readStatus(chat(url, headers))).toBe(200);
  expect(await readStatus(chat(url, headers))).toBe(429);
  expect(await flyball(['-ec', topUp], options)).toMatchObject({ code: 0 });
  expect(await readStatus(chat(url, headers))).toBe(200);
});

it('kubectl flyball lists and revokes the tokens of a namespace', async () => {
  const gateway = await startKeyedGateway('control');
  onTestFinished(gateway.close);
  const kubectl = createKubectl(gateway.control?.healthPort ?? 0);
  onTestFinished(kubectl.remove);
  const plugin = (...words: string[]) =>
    flyball(words, {
      file: `${dirname(FLYBALL)}/kubectl-flyball`,
      env: { PATH: `${kubectl.path}:${process.env.PATH}` },
    });
  const { token, id } = await gateway.issue('ben');
  expect(await plugin('revoke', id, '-n', 'other')).toMatchObject({ code: 1 });
  expect(await plugin('revoke', id, '-n', 'default')).toMatchObject({ code: 0 });
  await gateway.untilRejected(token);
  expect(JSON.parse((await plugin('tokens', '--json', '-n', 'default')).out)).toMatchObject({
    id,
    status: 'revoked',
  });
});

it('in examples/policies/tiers.yaml, each tier has its own models', async () => {
  const gateway = await startKeyedGateway(
    'machine',
    readFileSync(new URL('../../../examples/policies/tiers.yaml', import.meta.url), 'utf8'),
  );
  onTestFinished(gateway.close);
  const statuses: Record<string, number[]> = {};
  for (const tier of ['none', 'standard', 'premium']) {
    const { token } = await gateway.signer.sign({
      user: tier,
      claims: new Map(tier === 'none' ? [] : [['tier', tier]]),
    });
    statuses[tier] = await Promise.all(
      ['gpt-5-mini', 'gpt-5', 'gpt-5-pro'].map((model) => gateway.statusOf(token, { model })),
    );
  }
  expect(statuses).toEqual({ none: [200, 403, 403], standard: [200, 200, 403], premium: [200, 200, 200] });
});

it('a WebSocket takes a token as a subprotocol, and starts no call once its signing key is replaced', async () => {
  const gateway = await startKeyedGateway('machine');
  onTestFinished(gateway.close);
  const { token: apiKey } = await gateway.signer.sign();
  const baseURL = `${gateway.url.replace('http', 'ws')}/openai/v1`;
  const connected = once(sockets, 'connection');
  const session = new OpenAIRealtimeWebSocket({ model: 'gpt-realtime' }, new OpenAI({ apiKey, baseURL }));
  await session.emitted('session.created');
  session.close();
  expect((await connected)[1].headers).toMatchObject({
    authorization: `Bearer ${PROVIDER_KEY}`,
    'sec-websocket-protocol': 'realtime',
  });

  const socket = new WebSocket(`${baseURL}/responses`, { headers: { authorization: `Bearer ${apiKey}` } });
  onTestFinished(() => socket.terminate());
  await once(socket, 'open');
  const call = async () => {
    socket.send(JSON.stringify({ type: 'response.create', model: 'gpt-5-mini', input: 'hello' }));
    return String((await once(socket, 'message'))[0]);
  };
  expect(await call()).toContain('response.completed');
  gateway.folder.write('keys.pem', createSigner().publicKey);
  await gateway.untilRejected(apiKey);
  expect(await call()).toContain('invalid signature');
});

it('an unmetered voice session ends once its signing key is replaced', async () => {
  const gateway = await startKeyedGateway('machine');
  onTestFinished(gateway.close);
  const { token } = await gateway.signer.sign();
  const socket = new WebSocket(`${gateway.url}/openai/v1/realtime?intent=transcription`, {
    headers: { authorization: `Bearer ${token}` },
  });
  onTestFinished(() => socket.terminate());
  expect(String((await once(socket, 'message'))[0])).toContain('session.created');
  gateway.folder.write('keys.pem', createSigner().publicKey);
  const [code, reason] = await once(socket, 'close');
  expect([code, String(reason)]).toEqual([1008, expect.stringContaining('invalid signature')]);
});

/** Returns a control plane's store with 10,000 users, each with a cap and a token. Every other token is revoked. */
async function withManyKeys(): Promise<ControlWorld> {
  const world = new ControlWorld();
  const [atMs, expiresMs] = [Date.now(), Date.now() + 3_600_000];
  const records = Array.from({ length: 10_000 }, (_, at): KeyRecord[] => {
    const [id, user] = [crypto.randomUUID(), `user-${at}`];
    return [
      { kind: 'token', id, user, agent: undefined, claims: {}, issuer: 'root', issuedMs: atMs, expiresMs },
      { kind: 'cap', user, micros: 5_000_000, atMs },
      ...(at % 2 === 0 ? [{ kind: 'revocation', id, by: 'root', atMs, expiresMs } as const] : []),
    ];
  }).flat();
  // The records are new, so the reads can be skipped. In the store in memory, each would scan all keys.
  const store = {
    ...createMemoryStore(testClock(), world.keys),
    read: async () => ({ revision: 0, entries: [] }),
  };
  const keys = new SharedKeys(store, testClock());
  while (records.length > 0) await keys.record('default', records.splice(-MAX_RECORDS_PER_WRITE));
  return world;
}

it('with 10,000 capped keys, of which 5,000 are revoked, a revocation takes under 10 s, and stops work', async () => {
  const gateway = await startKeyedGateway('control', POLICY, await withManyKeys());
  onTestFinished(gateway.close);
  const [leaked, looping] = [
    await gateway.issue('ann', '--budget', '5'),
    await gateway.issue('ben', '--budget', '5'),
  ];
  expect(await gateway.statusOf(leaked.token)).toBe(200);

  const deadline = AbortSignal.timeout(10_000);
  await gateway.run('revoke', leaked.id);
  await gateway.untilRejected(leaked.token);
  expect(deadline.aborted).toBe(false);

  expect(await gateway.run('stop', '--agent', 'looping')).toMatchObject({ code: 0 });
  await until(
    () => gateway.statusOf(looping.token, { prefix: '/@looping' }),
    (status) => status === 403,
  );
  expect((await gateway.listed()).filter(({ status }) => status === 'revoked')).toHaveLength(5_001);
});

describe('at a gateway whose table is full', () => {
  async function startWith(kind: KeyRecord['kind'], toRecord: (name: string) => KeyRecord) {
    const gateway = await startKeyedGateway('machine');
    onTestFinished(gateway.close);
    const ann = await gateway.issue('ann', '--budget', '5');
    const store = new SqliteKeyStore(gateway.folder.pathOf('state'));
    store.record(
      Array.from({ length: MAX_RECORDS_OF_KIND[kind] - 1 }, (_, at) => toRecord(`other-${at}`)),
      Date.now(),
    );
    store.close();
    return { gateway, ann };
  }

  it('a new cap is denied without a retry and raises the alert, until another is removed', async () => {
    const { gateway } = await startWith('cap', (user) => ({ kind: 'cap', user, micros: 1, atMs: 1 }));
    const { token } = await gateway.signer.sign({ user: 'ben', budget: '5' });
    const denied = await chat(gateway.url, { authorization: `Bearer ${token}` });
    expect([denied.status, denied.headers.get('flyball-reason')]).toEqual([403, 'TABLE_FULL']);
    expect(await denied.text()).toContain('flyball token USER --budget none');
    expect(await (await fetch(gateway.metrics)).text()).toContain('flyball_table_full_total{table="caps"} 1');
    await gateway.issue('ann', '--budget', 'none');
    expect(await gateway.statusOf(token)).toBe(200);
  });

  it('too many tokens do not keep a cap from being lowered', async () => {
    const fields = {
      user: 'ci',
      agent: undefined,
      claims: {},
      issuer: 'root',
      issuedMs: 1,
      expiresMs: Date.now() + 3_600_000,
    };
    const { gateway, ann } = await startWith('token', (id) => ({ kind: 'token', id, ...fields }));
    expect((await gateway.issue('ann', '--budget', '0')).err).toContain('only the cap was recorded');
    await until(
      () => gateway.statusOf(ann.token, { model: 'gpt-5-nano' }),
      (status) => status === 403,
    );
  });
});
