// Approval requests and their verdicts are both signed.

import { createHmac } from 'node:crypto';
import { describe, expect, it, onTestFinished } from 'vitest';
import { DEFERRED_REQUEST_MS, REQUEST_MS } from '../../../core/approvals/approval.ts';
import { WEBHOOK_SETTINGS } from '../../../operator/approvals/webhook-settings.ts';
import { WebhookSigner } from '../../../operator/approvals/webhook-signer.ts';
import { createFolder } from '../../folder.ts';
import { sendCall } from '../../send-call.ts';
import { deferredPayments, pay, payments, startFleet } from '../../sidecar/steps/approvals/world.ts';
import { startRecorder } from '../../sidecar/tasks/world.ts';
import { advance, settled, useVirtualTime } from '../../time/virtual-time.ts';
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
        approvalUrl: new Map([['', receiver.url]]),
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

describe('the events of a deferred call', () => {
  const ANN = { headers: { 'flyball-user': 'ann', 'flyball-session': 'chat-4711' } };

  async function startAsked(status = () => 204) {
    const [own, other] = [
      await startRecorder((response) => response.writeHead(status()).end()),
      await startRecorder(),
    ];
    const fleet = await startFleet(deferredPayments(['{name: a, unit: Concurrency, per: [pod], max: 9}']), {
      settings: {
        approvalUrl: new Map([
          ['default', own.url],
          ['', other.url],
        ]),
        approvalKeyFile: keyFile(`whsec_${KEY.toString('base64')}`),
      },
    });
    await pay(fleet.sidecars[0], { amount: 500, to: 'secret' }, ANN);
    await settled();
    return { ...fleet, other, events: () => own.calls.map(({ body }) => JSON.parse(body)) };
  }

  it("name the session, report each verdict once without the arguments, and go only to the namespace's URL", async () => {
    const { person, events, other } = await startAsked();
    const { id } = await person.answerNext(false);
    await settled();
    await person.answer(id, true);
    await advance(30_000);
    const data = { id, user: 'ann', session: 'chat-4711' };
    expect(events()).toMatchObject([
      { type: 'dev.flyball.approval.requested.v1', data },
      { type: 'dev.flyball.approval.decided.v1', data: { ...data, verdict: 'denied', by: 'bob' } },
      { type: 'dev.flyball.approval.decided.v1', data: { ...data, verdict: 'approved', by: 'bob' } },
    ]);
    expect(new Set(events().map((event) => event.id)).size).toBe(3);
    expect([JSON.stringify(events().slice(1)).includes('secret'), other.calls]).toEqual([false, []]);
  });

  it('report a verdict after an outage of the receiver, although the call was made and a replica has stopped', async () => {
    let status = 204;
    const { person, events, sidecars, replicas } = await startAsked(() => status);
    status = 503;
    await person.answerNext(true);
    expect(await pay(sidecars[1], { amount: 500, to: 'secret' }, ANN)).toBe('paid');
    await advance(10_000);
    await replicas[0].close();
    const failed = events().length;
    status = 204;
    await advance(60_000);
    expect(events().slice(failed)).toMatchObject([{ id: events()[1].id, data: { verdict: 'approved' } }]);
  });

  it('leave the alert on open requests quiet for a day', async () => {
    const { replicas } = await startAsked();
    const gauge = async () =>
      /^flyball_control_open_approvals (\d+)/m.exec(
        await (await fetch(`http://127.0.0.1:${replicas[0].healthPort}/metrics`)).text(),
      )?.[1];
    expect(await gauge()).toBe('0');
    clock.setWall(clock.wallMs() + REQUEST_MS);
    expect(await gauge()).toBe('1');
  });

  it('report an expiry', async () => {
    const { events } = await startAsked();
    clock.setWall(clock.wallMs() + DEFERRED_REQUEST_MS);
    await advance(180_000);
    expect(events().slice(1)).toMatchObject([{ data: { session: 'chat-4711', verdict: 'expired' } }]);
  });
});

it.each([
  ['https://a.example/x?list=1,2', { '': 'https://a.example/x?list=1,2' }],
  [
    'support=http://s:8000/v, https://a.example/?q=1\n',
    { support: 'http://s:8000/v', '': 'https://a.example/?q=1' },
  ],
  ['https://a.example/,https://b.example/', undefined],
  ['https://a.example/,Support=http://s/', undefined],
])('reads the URLs %j', (text, expected) => {
  const parsed = WEBHOOK_SETTINGS.approvalUrl.parser.parse(text);
  const urls = parsed.kind === 'valid' ? [...parsed.value].map(([name, url]) => [name, url.href]) : undefined;
  expect(urls && Object.fromEntries(urls)).toEqual(expected);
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
