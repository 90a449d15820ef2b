// Operating a gateway: its callers in the commands and the web UI, and a rollout under load.

import { beforeAll, expect, it } from 'vitest';
import type { Installation } from '../installation.ts';
import { addGateway, type InstalledGateway } from './gateway.ts';

const PATIENCE = { timeout: 120_000, interval: 1_000 };
const DEPLOYMENT = 'deployment/flyball-gateway';

/** Calls until the file exists: a third of the callers are held by a rate, and the others wait for the provider. */
const LOAD = `
  const counts = {};
  await Promise.all(keys.map(async (key, at) => {
    while (!fs.existsSync('/dev/shm/done')) {
      const call = chat(key, at % 3 ? 'gpt-5-mini' : 'gpt-5', { 'x-provider-think-ms': String(at % 3 ? at * 400 : 0) });
      const outcome = await call.then(({ status }) => status, (error) => String(error.cause ?? error));
      counts[outcome] = (counts[outcome] ?? 0) + 1;
    }
  }));
  return counts;`;

let flyball: Installation;
let gateway: InstalledGateway;

const plugin = (...words: readonly string[]) => gateway.kubectl('flyball', ...words);
const chat = (token = gateway.token) =>
  gateway.run<{ status: number; decision: string }>('function', 'return chat(keys[0])', [token]);

/** Requires an installation with the web UI. */
export function describeGatewayOperation(installation: () => Installation): void {
  beforeAll(async () => {
    flyball = installation();
    gateway = await addGateway(flyball);
  }, 600_000);

  it('explains a decision, whichever replica made it', async () => {
    for (const token of gateway.tokens.slice(0, 4))
      expect(await plugin('explain', DEPLOYMENT, (await chat(token)).decision)).toContain('invoices');
  });

  it.each(['usage', 'top --once', 'agents'])('`%s` shows a caller', async (command) => {
    await chat();
    await expect.poll(() => plugin(...command.split(' ')), PATIENCE).toContain('invoices');
  });

  it('the web UI shows a caller', async () => {
    const script = `const [address, token] = keys[0].split('#link=');
    const signIn = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ token }) };
    const [cookie] = (await fetch(address + 'v1/page/session', signIn)).headers.get('set-cookie').split(';');
    return (await fetch(address + 'v1/page/rows?by=agent', { headers: { cookie } })).text()`;
    const link = (await plugin('page')).trim();
    await expect.poll(() => gateway.run('injected', script, [link]), PATIENCE).toContain('invoices');
  });

  it('a stop of its agent denies the calls of a caller until it is lifted', async () => {
    await plugin('stop', '--agent', 'invoices');
    await expect.poll(() => chat(), PATIENCE).toMatchObject({ status: 403 });
    await plugin('resume', '--agent', 'invoices');
    await expect.poll(() => chat(), PATIENCE).toMatchObject({ status: 200 });
  });

  it("a caller's tool call runs once it is approved", async () => {
    const script = `const init = { method: 'POST', headers: { authorization: 'Bearer ' + keys[0] }, body: '{}' };
    return (await fetch(new URL('/upstream/bank/pay', process.env.OPENAI_BASE_URL), init)).ok`;
    const pay = () => gateway.run('function', script, [gateway.token]);
    expect(await pay()).toBe(false);
    const [, id = ''] = /^(\w+) +open .*agent invoices in functions/s.exec(await plugin('approvals')) ?? [];
    await plugin('approve', id);
    await expect.poll(pay, PATIENCE).toBe(true);
  });

  it('issues no token for a namespace without a gateway', async () => {
    await expect(flyball.kubectl('flyball', 'token', 'ann', '-n', 'models')).rejects.toThrow(
      'no gateway found',
    );
  });

  it('a rollout fails no call, and runs none twice', async () => {
    const before = await gateway.billed();
    const old = await gateway.kubectl('get', 'pods', '-l=app.kubernetes.io/component=gateway', '-o=name');
    const load = gateway.run('function', LOAD, gateway.tokens);
    await expect.poll(gateway.billed, PATIENCE).toBeGreaterThan(before);
    await gateway.kubectl('rollout', 'restart', DEPLOYMENT);
    await gateway.kubectl('wait', '--for=delete', ...old.trim().split('\n'), '--timeout=5m');
    await gateway.run('function', "fs.writeFileSync('/dev/shm/done', '')");
    expect(await load).toEqual({ 200: (await gateway.billed()) - before });
  }, 600_000);
}
