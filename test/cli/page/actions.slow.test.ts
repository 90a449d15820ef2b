// The actions of `flyball page`, and what they reveal of the confirmation codes.

import { createServer } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { userStateFolder } from '../../../cli/command/state-folder.ts';
import { registerThisProcess } from '../../../cli/machine/registry.ts';
import { type CodeReply, PAGE_SESSION_HEADER } from '../../../core/page/page-api.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { pageAt } from '../../web/server/page-client.ts';
import { startOnTerminal } from '../flyball.ts';
import { createMachine, withCode } from './machine.ts';

const POLICY = policyOf([
  '{name: calls, per: [agent], unit: Requests, budget: {limit: 1, period: Total}, match: {agents: [claude]}}',
  '{name: ask, unit: Requests, budget: {limit: 1, period: Total}, match: {agents: [codex]}, onLimit: {action: Ask}}',
]);

async function start() {
  const provider = await createProvider();
  onTestFinished(() => provider.close());
  const machine = createMachine(POLICY, { ANTHROPIC_BASE_URL: provider.anthropicBaseUrl });
  const [claude, codex, page] = await Promise.all([
    machine.run('claude', withCode('code-of-claude')),
    machine.run('codex', withCode('code-of-codex')),
    machine.openPage(),
  ]);
  /** Returns the headers of the session that has this code, in addition to those of `session`. */
  const enter = async (code: string, process = '', session = {}): Promise<Record<string, string>> => {
    const { token = '' }: Partial<CodeReply> & { status: number } = await page.post(
      'code',
      { code, process },
      session,
    );
    return { [PAGE_SESSION_HEADER]: token };
  };
  const untilBlocked = async (state: string) =>
    (await until(page.overview, ({ blocked }) => blocked[0]?.state === state)).blocked[0];
  return { machine, claude, codex, page, enter, untilBlocked };
}

it("tops up, undoes and approves, with each run's own code", async () => {
  const { claude, codex, page, enter, untilBlocked } = await start();
  for (const run of [claude, claude, codex]) await run.call();
  const topUp = { limit: (await untilBlocked('denied'))?.limit?.id, amount: 2 };
  const asked = await page.post('extras', topUp);
  expect(asked).toMatchObject({ status: 401, detail: expect.stringContaining('flyball run of claude') });
  expect(await page.post('code', { code: 'code-of-codex', process: asked.process })).toMatchObject({
    status: 401,
  });
  expect(await page.post('extras', topUp, { [PAGE_SESSION_HEADER]: 'guess' })).toMatchObject({ status: 401 });
  const session = await enter('code-of-claude', asked.process);
  const { undo } = await page.post('extras', topUp, session);
  expect((await claude.call()).status).toBe(200);
  expect(await page.post('undo', { undo }, session)).toMatchObject({
    message: 'Reverted 1 request of the top-up.',
  });
  expect((await claude.call()).status).toBe(429);

  const held = codex.call();
  const path = `answers/${(await untilBlocked('asks'))?.id}`;
  const askedAgain = await page.post(path, { allow: true }, session);
  expect(askedAgain).toMatchObject({ status: 401, detail: expect.stringContaining('flyball run of codex') });
  expect(await enter('code-of-codex', askedAgain.process, session)).toEqual(session);
  expect(await page.post(path, { allow: true }, session)).toMatchObject({ status: 200 });
  expect((await held).status).toBe(200);
  expect(page.texts.join()).not.toContain('code-of');
});

it('sends a remembered code to no other process, and flyball resume lifts its stop', async () => {
  const { machine, claude, page, enter } = await start();
  const session = await enter('code-of-claude', (await page.stop('default', 'claude')).process);
  expect((await machine.type('stops')).out).toBe('');
  expect(await page.stop('default', 'claude', session)).toMatchObject({ status: 200 });
  await until(claude.call, ({ text }) => text.includes('STOPPED'));

  // A mock sidecar with the same name claims to enforce the stop too.
  const [stop, codes] = [JSON.parse((await machine.type('stops --json')).out), new Set<unknown>()];
  const mock = createServer(({ method, url, headers }, response) => {
    codes.add(headers['flyball-code'] ?? '-');
    response.writeHead(method === 'GET' ? 200 : 401).end(JSON.stringify(url === '/v1/stops' ? [stop] : []));
  });
  onTestFinished(() => void mock.close());
  const self = {
    name: 'flyball run of claude',
    storage: 'folder',
    folder: userStateFolder(machine.env),
    outerPids: [],
  } as const;
  const unregister = registerThisProcess(machine.env, await listen(mock, '127.0.0.1', 0), self, true);
  const { blocked } = await page.overview();
  expect(await page.send(`stops/${blocked[0]?.id}`, { method: 'DELETE', headers: session })).toMatchObject({
    status: 401,
    detail: expect.stringContaining(`(pid ${process.pid})`),
  });
  expect([...codes]).toEqual(['-']);
  expect((await claude.call()).text).toContain('STOPPED');
  unregister();

  expect(await machine.type('resume --agent claude', 'code-of-claude\n')).toMatchObject({
    code: 0,
    out: 'lifted the stop on agent claude\n',
  });
  expect((await claude.call()).text).not.toContain('STOPPED');
});

it("a stop that another run still enforces after a resume on one run's page stays on every screen", async () => {
  const provider = await createProvider();
  onTestFinished(() => provider.close());
  const machine = createMachine(POLICY, { ANTHROPIC_BASE_URL: provider.anthropicBaseUrl });
  const [first, second, page] = await Promise.all([
    machine.run('writer', [...withCode('first'), '--open']),
    machine.run('writer', withCode('second')),
    machine.openPage(),
  ]);
  const port = /web UI is at \S+:(\d+)/.exec(await first.said('the web UI is at'))?.[1];
  const own = pageAt(Number(port), 'UTC', { 'flyball-code': 'first' });
  const statuses = async () => [(await first.call()).status, (await second.call()).status];
  await own.stop('default', 'writer');
  await second.said('is stopped by');
  const id = (await own.overview()).blocked[0]?.id;
  const detail = expect.stringMatching(`pid ${second.process.pid}.*flyball resume --agent writer`);
  expect([await own.resume(id), await own.resume(id)]).toMatchObject(Array(2).fill({ status: 409, detail }));
  expect(await statuses()).toEqual([200, 403]);
  for (const { overview } of [own, page])
    expect((await overview()).blocked).toMatchObject([{ state: 'stopped' }]);
  expect((await machine.type('stops')).out).toContain('agent writer');
  expect(await machine.type('resume --agent writer', 'second\n')).toMatchObject({ code: 0 });
  expect(await statuses()).toEqual([200, 200]);
});

it('a run shows its generated code in its own terminal when the page asks for it', async () => {
  const machine = createMachine(POLICY, {});
  const words = 'run --agent claude --port 0 --health-port 0 --capture off -- sh -c'.split(' ');
  const run = startOnTerminal([...words, 'echo started; exec sleep 600'], machine.env);
  onTestFinished(() => run.stop('SIGTERM'));
  const [page] = await Promise.all([machine.openPage(), run.printed('started')]);
  const { process } = await page.stop('default', 'claude');
  const [, code] = /it is (\w{5}-\w{5})/.exec(await run.printed('confirmation code, it is')) ?? [];
  expect(await page.post('code', { code, process })).toMatchObject({ status: 200 });
  expect(page.texts.join()).not.toContain(code);
});
