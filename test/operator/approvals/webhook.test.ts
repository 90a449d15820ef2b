// Approval requests and their verdicts are both signed.

import { createHmac } from 'node:crypto';
import { expect, it, onTestFinished } from 'vitest';
import { WebhookSigner } from '../../../operator/approvals/webhook-signer.ts';
import { createFolder } from '../../folder.ts';
import { sendCall } from '../../send-call.ts';
import { pay, payments, startFleet } from '../../sidecar/steps/approvals/world.ts';
import { startRecorder } from '../../sidecar/tasks/world.ts';
import { settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld } from '../control-world.ts';

const clock = useVirtualTime();

const KEY = Buffer.alloc(32, 7);

function keyFile(text: string): string {
  const folder = createFolder({ key: text });
  onTestFinished(folder.remove);
  return folder.pathOf('key');
}

function signed(
  body: string,
  { key = KEY, id = 'm1', seconds = String(Math.floor(clock.wallMs() / 1_000)) } = {},
) {
  const signature = createHmac('sha256', key).update(`${id}.${seconds}.${body}`).digest('base64');
  return { 'webhook-id': id, 'webhook-timestamp': seconds, 'webhook-signature': `v1,${signature}` };
}

it('retries a request until it is accepted, and uses only the first validly signed verdict', async () => {
  let attempts = 0;
  const receiver = await startRecorder((response) => response.writeHead(attempts++ === 0 ? 500 : 204).end());
  const { sidecars, replicas, person } = await startFleet(
    payments(['{name: a, unit: Concurrency, per: [pod], max: 9}']),
    {
      settings: {
        approvalUrl: receiver.url,
        approvalListen: { host: '127.0.0.1', port: 0 },
        approvalKeyFile: keyFile(`whsec_${KEY.toString('base64')}\n`),
      },
    },
  );
  const paying = pay(sidecars[0], { amount: 500 });
  await settled();
  expect((await person.list())[0]?.isNotified).toBe(true);
  const { headers = {}, body: event = '' } = receiver.calls[1] ?? {};
  const { id, shown } = JSON.parse(event).data;
  expect(shown).toContain('{"amount":500}');
  expect(headers).toMatchObject(signed(event, { id, seconds: String(headers['webhook-timestamp']) }));

  const send = async (body: string, sent = signed(body)): Promise<number> =>
    (await sendCall(`http://127.0.0.1:${replicas[1].approvalPort}/v1/approvals/answer`, body, sent)).status;
  const yes = JSON.stringify({ id, answer: 'approve', by: 'ann' });
  const no = JSON.stringify({ id, answer: 'deny', by: 'ann' });
  expect([
    await send(yes, signed(yes, { key: Buffer.alloc(32, 8) })),
    await send(yes, signed(no)),
    await send(yes, signed(yes, { seconds: String(Math.floor(clock.wallMs() / 1_000) - 301) })),
    await send(event),
    await send(yes.replace(id, 'other')),
    await send(' '.repeat(5_000)),
    await send(no),
    await send(yes),
  ]).toEqual([401, 401, 401, 400, 404, 413, 200, 409]);
  expect([await paying, await person.list()]).toMatchObject(['APPROVAL_DENIED', [{ by: 'ann (webhook)' }]]);
});

it('accepts a signature from any key in the file, even among other signatures', async () => {
  const keys = [Buffer.alloc(32, 8), KEY].map((key) => `whsec_${key.toString('base64')}`);
  const headers = signed('{}', { seconds: '0' });
  const signer = new WebhookSigner(keyFile(keys.join('\n')), { wallMs: () => 0 });
  expect(
    await signer.verify({ ...headers, 'webhook-signature': `v2,x ${headers['webhook-signature']}` }, '{}'),
  ).toBe(true);
});

it('a replica does not start without keys for its webhook', async () => {
  const approvalListen = { host: '127.0.0.1', port: 0 };
  const start = (settings: object) =>
    new ControlWorld().start(payments(), { settings: { approvalListen, ...settings } });
  await expect(start({})).rejects.toThrow('--approval-key-file must be used together with');
  await expect(start({ approvalKeyFile: keyFile('') })).rejects.toThrow('openssl rand');
});
