// Tests losing sidecars under a budget. The sidecars, the control plane and etcd run as real processes.

import { expect, it, onTestFinished } from 'vitest';
import type { WriteOff } from '../../../core/budgets/write-off.ts';
import { toUsd } from '../../../core/call/usd.ts';
import { findFreePorts } from '../../../examples/processes/free-port.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import type { SharesView } from '../../../operator/shares-view.ts';
import { createFolder } from '../../folder.ts';
import { startSlack } from '../../lib/notices/mock-slack.ts';
import { startEtcd } from '../../operator/store/etcd.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { flyball, type Running, startFlyball, startServe } from '../flyball.ts';

const POLICY = policyOf(['{name: all, unit: USD, budget: {limit: "10000.00", period: Total}}']);

const CALL = {
  method: 'POST',
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify({ model: 'gpt-4o', max_tokens: 1_000, messages: [{ role: 'user', content: 'hi' }] }),
};

async function end({ process, finished }: Running, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
  process.kill(signal);
  await finished;
}

async function createWorld() {
  const [etcd, slack, provider] = await Promise.all([startEtcd(), startSlack(), createProvider({})]);
  const folder = createFolder({ 'policy.yaml': POLICY });
  onTestFinished(async () => {
    await Promise.all([etcd.stop(), provider.close()]);
    folder.remove();
  });
  const [listen, health] = (await findFreePorts(2)).map((port) => `127.0.0.1:${port}`);
  const startControl = async (flags = ''): Promise<Running> => {
    const words = `control --etcd ${etcd.url.origin} --listen ${listen} --health ${health} --page-port off --confirmation none${flags}`;
    const control = startFlyball([...words.split(' '), '--policies', folder.pathOf('policy.yaml')], {
      env: { FLYBALL_NOTICE_SLACK: slack.url.href },
    });
    onTestFinished(() => end(control));
    await control.said('listening');
    return control;
  };
  const startCalling = async (pod: string): Promise<Running> => {
    const words = ['--control', `http://${listen}`, '--pod', pod];
    const sidecar = await startServe(words, { OPENAI_BASE_URL: provider.openaiBaseUrl });
    onTestFinished(() => end(sidecar));
    const call = async () => (await fetch(`${sidecar.url}/openai/v1/chat/completions`, CALL)).status;
    await until(call, (status) => status === 200);
    return sidecar;
  };
  /** The micro-dollars leased to a sidecar, once its call has ended and it has been silent for this long. */
  const shareOf = async (pod: string, leastSilentMs = 0): Promise<number> => {
    const read = async () => {
      const { leases, shares } = (await (await fetch(`http://${health}/v1/shares`)).json()) as SharesView;
      if (shares.some(({ sidecar, running }) => sidecar === `default/${pod}` && running > 0))
        return undefined;
      return leases.find(
        ({ sidecar, silentMs }) => sidecar === `default/${pod}` && silentMs >= leastSilentMs,
      );
    };
    return (await until(read, (lease) => lease !== undefined && lease.burst > 0))?.burst ?? 0;
  };
  const type = async (line: string) => (await flyball(`${line} --control http://${health}`.split(' '))).out;
  return { slack, startControl, startCalling, shareOf, type };
}

it("a lost sidecar's write-off appears in the log, a notice and the usage history, with a refund command", async () => {
  const { slack, startControl, startCalling, shareOf, type } = await createWorld();
  const control = await startControl();
  const [lost, lostLater, leaving] = await Promise.all([
    startCalling('lost'),
    startCalling('lost-later'),
    startCalling('leaving'),
  ]);
  await Promise.all(['lost', 'lost-later', 'leaving'].map((pod) => shareOf(pod)));
  await Promise.all([end(lost), end(lostLater), end(leaving, 'SIGTERM')]);
  const [share, laterShare] = [await shareOf('lost', 10_500), await shareOf('lost-later')];
  // A call reserves one cent at most.
  expect(share).toBeLessThanOrEqual(5 * 10_100);

  await type('forget default/lost');
  const history = await until(
    () => type('budget history'),
    (out) => out !== '',
  );
  expect(history).toMatch(new RegExp(`write-off +test/all +${toUsd(share)} USD .* default/lost is lost`));
  const refund = /no call actually spent it: flyball (budget refund \w+)/.exec(history)?.[1] ?? 'no command';
  const { giveBack: command } = JSON.parse(await type('budget history --json')) as { giveBack: string };
  await control.said(
    `"command":"${command}","count":1,"limit":"default/test/all","name":"default/lost","reason":"sidecar-lost","value":${share}`,
  );
  await slack.shown(command);
  const giveBack = async () => (await flyball(command.split(' ').slice(1))).out;
  expect(await type(refund)).toBe(`test/all: refunded ${toUsd(share)} USD to 1 key\n`);
  expect(await giveBack()).toContain('was already applied');

  // The other sidecar never contacts the next owner.
  await end(control, 'SIGTERM');
  await startControl(' --budget-shares large');
  await startCalling('new');
  expect(await shareOf('new')).toBeGreaterThan(1_000e6);
  await type('forget default/lost-later');
  const lines = await until(
    async () => (await type('budget history --json')).trim().split('\n'),
    ({ length }) => length > 2,
  );
  const records = lines.map((line) => JSON.parse(line) as WriteOff & { giveBack?: string });
  expect(records.map(({ act, result, giveBack }) => [act.kind, act.reason, result.units, giveBack])).toEqual([
    ['write-off', 'the sidecar default/lost is lost', share, undefined],
    ['add', '', share, undefined],
    [
      'write-off',
      'the sidecar default/lost-later is lost',
      laterShare,
      expect.stringContaining('budget add'),
    ],
  ]);
});
