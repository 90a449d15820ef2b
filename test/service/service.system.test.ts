// The service of docs/guides/service.md with the real Pydantic AI, and the same service with the real LangGraph. Each has two
// replicas with their own sidecars, under a control plane on a real etcd.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { fileURLToPath } from 'node:url';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { findFreePorts } from '../../examples/processes/free-port.ts';
import { startMocks } from '../../examples/service/mocks.ts';
import { flyball, startFlyball, startServe } from '../cli/flyball.ts';
import { createFolder } from '../folder.ts';
import { startEtcd } from '../operator/store/etcd.ts';
import { sendCall } from '../send-call.ts';
import { until } from '../sidecar/until.ts';
import { openTab, startChromium } from '../web/browser/chromium.ts';

const pathOf = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const KEY = 'the-key-of-the-payments-api';

type View = { id: string; reply: string; pending: boolean };

let browser: Browser;
beforeAll(async () => {
  browser = await startChromium();
});
afterAll(() => browser.close());

async function startProgram(file: string, words: string[], ready: string, env = {}) {
  const running = startFlyball(words, { file: pathOf(`.cache/service/${file}`), env });
  onTestFinished(() => running.stop('SIGKILL'));
  await Promise.any([running.said(ready), running.printed(ready)]);
  return running;
}

/** Like a Kubernetes Service, sends each connection to the next of `ports`. */
async function startBalancer(ports: number[]): Promise<string> {
  let connections = 0;
  const server = createServer((client) => {
    const pod = connect(ports[connections++ % ports.length] ?? 0, '127.0.0.1');
    for (const socket of [client, pod]) socket.on('error', () => [client.destroy(), pod.destroy()]);
    client.pipe(pod).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function startService(app: string) {
  const folder = createFolder({ payments: KEY, events: `whsec_${Buffer.alloc(32, 7).toString('base64')}` });
  const [etcd, mocks] = await Promise.all([
    startEtcd(),
    startMocks({ host: '127.0.0.1', modelPort: 0, paymentsPort: 0, key: KEY }),
  ]);
  onTestFinished(() => Promise.all([etcd.stop(), mocks.close()]).then(folder.remove));
  const [store, control, admin, page, ...ports] = await findFreePorts(6);
  await startProgram(
    'valkey/bin/valkey-server',
    ['--bind', '127.0.0.1', '--port', `${store}`, '--save', ''],
    'Ready to accept',
  );
  const plane = startFlyball([
    ...[
      'control',
      '--policies',
      pathOf('examples/service/policies.yaml'),
      '--etcd',
      etcd.url.origin,
      '--confirmation',
      'none',
    ],
    ...['--listen', `127.0.0.1:${control}`, '--health', `127.0.0.1:${admin}`, '--page-port', `${page}`],
    ...[
      '--approval-url',
      `${await startBalancer(ports)}/approval-events`,
      '--approval-key-file',
      folder.pathOf('events'),
    ],
  ]);
  onTestFinished(() => plane.stop());
  await plane.said('/metrics\n');

  const startPod = async (port: number) => {
    const upstreams = [
      '--upstream',
      `openai=${mocks.modelUrl}`,
      '--upstream',
      `payments=${mocks.paymentsUrl}`,
    ];
    const sidecar = await startServe(
      ['--control', `http://127.0.0.1:${control}`, '--agent', 'support', '--page-port', 'off', ...upstreams],
      {
        FLYBALL_PROVIDER_KEYS: `payments=${folder.pathOf('payments')}`,
      },
    );
    onTestFinished(() => sidecar.stop('SIGKILL'));
    const service = await startProgram(
      'bin/python',
      ['-B', '-m', 'uvicorn', `${app}:app`, '--port', `${port}`],
      'Uvicorn running',
      {
        PYTHONPATH: ['examples/service', 'test/service', 'clients/python'].map(pathOf).join(':'),
        FLYBALL_URL: sidecar.url,
        OPENAI_BASE_URL: `${sidecar.url}/openai/v1`,
        OPENAI_API_KEY: 'dummy',
        STORE_URL: `redis://127.0.0.1:${store}`,
        ...(app === 'graph' && {
          CHECKPOINTS: folder.pathOf('graph.db'),
          PAYMENTS_URL: mocks.paymentsUrl,
          PAYMENTS_KEY: KEY,
        }),
      },
    );
    return () => service.stop().then(() => sidecar.stop());
  };
  let pods = await Promise.all(ports.map(startPod));
  const post = (pod: number, path: string, body: object) =>
    sendCall(`http://127.0.0.1:${ports[pod]}${path}`, body);
  return {
    refunds: mocks.refunds,
    stop: (user: string) =>
      flyball(['stop', '--user', user, '--reason', 'fraud', '--control', `http://127.0.0.1:${admin}`]),
    post,
    show: async (id: string) =>
      (await (await fetch(`http://127.0.0.1:${ports[0]}/conversations/${id}`)).json()) as View,
    say: async (pod: number, user: string, text: string) => {
      const { id } = (await (await post(pod, '/conversations', { user, customer: 'acme' })).json()) as View;
      return (await (await post(pod, `/conversations/${id}`, { text })).json()) as View;
    },
    replacePods: async () => {
      await Promise.all(pods.map((stop) => stop()));
      pods = await Promise.all(ports.map(startPod));
    },
    decide: async (order: string, button: RegExp) => {
      const tab = await openTab(browser, {});
      await tab.page.goto(`http://127.0.0.1:${page}/?request="${order}"`);
      await tab.page.locator('.asks').getByRole('button', { name: button }).click();
      await tab.page.locator('.asks').waitFor({ state: 'detached' });
      await tab.page.context().close();
    },
  };
}

it.each([
  ['Pydantic AI', 'service'],
  ['LangGraph', 'graph'],
])(
  '%s: a refund outlives its pods and is made once, and a denial reaches its conversation',
  async (_name, app) => {
    const service = await startService(app);
    const ended = (id: string) =>
      until(
        () => service.show(id),
        ({ pending }) => !pending,
      );
    const ann = await service.say(0, 'ann', 'Refund 600 for A1, and 50 for A2.');
    const bob = await service.say(1, 'bob', 'Refund 700 for B1.');
    const small = { order: 'A2', amount: 50, reason: 'goodwill' };
    expect([ann.pending, bob.pending, service.refunds]).toEqual([true, true, [small]]);

    await service.replacePods();
    const event = { type: 'dev.flyball.approval.decided.v1', data: { session: ann.id, verdict: 'approved' } };
    const repeatEvent = () =>
      Promise.all([0, 1].map(async (pod) => (await service.post(pod, '/approval-events', event)).status));
    expect([await repeatEvent(), (await service.show(ann.id)).pending]).toEqual([[200, 200], true]);
    await service.decide('A1', /^Allow the tool call/);
    await service.decide('B1', /^Deny/);
    expect((await ended(ann.id)).reply).toContain('The money is on its way.');
    expect((await ended(bob.id)).reply).toMatch(
      /(not made|NOT run)\. We cannot make this refund here\. Please write to our support team\.$/,
    );
    await repeatEvent();
    expect(service.refunds).toEqual([small, { order: 'A1', amount: 600, reason: 'goodwill' }]);

    // Each refund was counted once, so exactly 1,350 of the daily 2,000 are left.
    const rest = [...Array(13).fill(100), 50].map((amount, at) => `${amount} for C${at}`);
    await service.say(0, 'ann', `Refund ${rest.join(', ')}.`);
    await service.say(1, 'ann', 'Refund 1 for D1.');
    expect(
      service.refunds
        .slice(2)
        .map((refund) => Object(refund).order)
        .sort(),
    ).toEqual(rest.map((_, at) => `C${at}`).sort());

    // Only the example turns the denial of a model call into a reply.
    if (app !== 'service') return;
    await service.stop('eve');
    expect((await service.say(0, 'eve', 'Hello.')).reply).toBe(
      'This service is not available to you at the moment.',
    );
  },
  240_000,
);
