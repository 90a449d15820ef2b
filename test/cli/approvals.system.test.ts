// The `approvals`, `approve` and `deny` commands, run as a user would.

import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { createFolder } from '../folder.ts';
import { pay, payments, startFleet } from '../sidecar/steps/approvals/world.ts';
import { startRecorder } from '../sidecar/tasks/world.ts';
import { flyball, nodeCommand, runWords, startOnTerminal } from './flyball.ts';
import { createKubectl } from './kubectl.ts';

const PLUGIN = fileURLToPath(new URL('../../bin/kubectl-flyball', import.meta.url));

it('flyball run prints how to approve a request, and requires its confirmation code for the approval', async () => {
  const folder = createFolder({ 'p.yaml': payments() });
  onTestFinished(folder.remove);
  const env = { XDG_STATE_HOME: folder.path };
  const bank = await startRecorder((response) => response.end());
  const script = `
    const pay = () => fetch(process.env.FLYBALL_URL + '/upstream/bank/make_payment', { method: 'POST', body: JSON.stringify({ amount: 500, to: 'secret', memo: 'x'.repeat(5000) + ' the end' }) });
    while ((await pay()).status === 429);`;
  const running = startOnTerminal(
    runWords(folder.pathOf('p.yaml'), ['--upstream', `bank=${bank.url}`], nodeCommand(script)),
    env,
  );
  onTestFinished(() => running.stop());
  const screen = await running.printed('flyball deny');
  expect(screen).not.toContain('code');
  const [, id = ''] = /the tool make_payment at bank.*flyball approve (\w+)/s.exec(screen) ?? [];
  const [listed, whole, unconfirmed] = await Promise.all([
    flyball(['approvals'], { env }),
    flyball(['approvals', id], { env }),
    flyball(['approve', id], { env, input: '' }),
  ]);
  const code = /code, it is (\S+)/.exec(await running.printed('code, it is'))?.[1];
  expect(listed.out).toMatch(/"to":"secret",.*CUT/s);
  expect(whole.out).toContain(`"memo":"${'x'.repeat(5_000)} the end"}`);
  expect([unconfirmed.code, bank.calls.length]).toEqual([125, 0]);
  expect((await flyball(['approve', id], { env, input: `${code}\n` })).out).toContain(
    `approved request ${id}`,
  );
  const { out } = await running.finished;
  const history = await flyball(['approvals', '--history'], { env });
  expect([history.out, bank.calls.length]).toEqual([expect.stringContaining(`${id}  approved`), 1]);
  expect(out + history.out).not.toContain('secret');
});

it('an approval request rings the terminal bell and is drawn as a banner while a full-screen command is running', async () => {
  const folder = createFolder({ 'p.yaml': payments() });
  onTestFinished(folder.remove);
  const bank = await startRecorder((response) => response.end());
  const script = `
    process.stdin.setRawMode(true);
    console.log('drawing');
    const pay = () => fetch(process.env.FLYBALL_URL + '/upstream/bank/make_payment', { method: 'POST', body: '{"amount":500}' });
    while ((await pay()).status === 429);`;
  const running = startOnTerminal(
    runWords(folder.pathOf('p.yaml'), ['--upstream', `bank=${bank.url}`], nodeCommand(script)),
    { XDG_STATE_HOME: folder.path },
  );
  onTestFinished(() => running.stop());
  const screen = await running.printed('\x1b8');
  const drawn = screen.split('drawing')[1]?.trim() ?? '';
  const [, notification] = drawn.split('\x1b]9;');
  expect([drawn.includes('\x1b7'), drawn.includes('\x07\x07'), drawn.includes('\n')]).toEqual([
    true,
    true,
    false,
  ]);
  expect(notification).toMatch(/^flyball: node is waiting for approval of .* flyball approve \w+/);
});

it('flyball --control and kubectl flyball can decide approval requests on a control plane', async () => {
  const { sidecars, replicas, person } = await startFleet(
    payments(['{name: a, unit: Concurrency, per: [pod], max: 9}']),
  );
  const kubectl = createKubectl(replicas[0].healthPort);
  onTestFinished(kubectl.remove);
  const control = ['--control', `http://127.0.0.1:${replicas[1].healthPort}`];
  const paying = pay(sidecars[0], { amount: 500 });
  const { id } = await person.next();
  const [wrong, unknown] = await Promise.all([
    flyball(['approve', id, '--amount', '5', ...control]),
    flyball(['deny', 'other', ...control]),
  ]);
  expect([wrong.err, unknown.code]).toEqual([
    expect.stringContaining('--amount may only be set when approving a budget request'),
    1,
  ]);
  const denied = await flyball(['deny', id], {
    file: PLUGIN,
    env: { PATH: `${kubectl.path}:${process.env.PATH}` },
  });
  expect([denied.code, await paying]).toEqual([0, 'APPROVAL_DENIED']);
});
