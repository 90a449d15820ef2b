// A tool call that Flyball cannot decide, because of a fault of its own, fails the request instead of becoming text.

import { describe, expect, it, onTestFinished } from 'vitest';
import { call, inTurn, say } from '../../../../examples/provider/script/script.ts';
import { InterruptibleResponse } from '../../../../sidecar/protocol/response/interruptible-response.ts';
import { toJsonResponse } from '../../../../sidecar/protocol/response/send-response.ts';
import { ControlWorld } from '../../../operator/control-world.ts';
import { testClock } from '../../../time/test-clock.ts';
import { advance, idle, settled, useVirtualTime } from '../../../time/virtual-time.ts';
import { PATIENT, payments, startAsking } from '../approvals/world.ts';
import { type Form, PLAIN, post, STREAMED } from './forms.ts';
import { recordWrites } from './recorded-response.ts';

useVirtualTime();

const PAY = call('make_payment', { amount: 500 });
const OWN_SLOTS = '{name: slots, unit: Concurrency, per: [pod], max: 9}';
const script = () => inTurn([say('One moment.'), PAY]);

/** Stops the sidecar after the call has waited this long for approval. */
async function stopAfter(
  waitMs: number,
  form: Form,
  headers: object = { ...PATIENT, 'x-server-timeout': '600' },
) {
  const asking = await startAsking({ provider: { script: script() } });
  const answer = post(asking, form, {}, { headers }).then(async (response) => ({
    status: response.status,
    text: await response.text().catch(() => 'broken'),
  }));
  await advance(waitMs);
  await asking.sidecar.close();
  return answer;
}

describe('a sidecar that stops while a tool call waits', () => {
  it.each(Object.values(PLAIN))('responds with an error that SDKs retry: $name', async (form) => {
    const { status, text } = await stopAfter(200_000, form);
    const body = JSON.parse(text);
    expect(status).toBe(form.api === 'anthropic' ? 529 : 503);
    expect(body.flyball ?? body.error.flyball).toMatchObject({ reason: 'SHUTTING_DOWN', executed: null });
    expect(body.error.message).toMatch(/may have executed the call\. Please try again in/);
  });

  it.each(Object.values(STREAMED))('ends a stream with an error event: $name', async (form) => {
    const { text } = await stopAfter(20_000, form);
    expect(text.trim().split('\n').at(-1)).toMatch(/"error".*"SHUTTING_DOWN"/);
    expect(text).not.toMatch(/was not run|make_payment/);
  });

  it('breaks the response of an unknown client, which has had keep-alives', async () => {
    expect(await stopAfter(10_000, PLAIN.chat, {})).toEqual({ status: 200, text: 'broken' });
  });
});

it('a response that is not streamed starts before its client times out', async () => {
  const slow = { provider: { script: script(), behaviour: { thinkMs: 200_000 } } };
  const asking = await startAsking(slow);
  const startMs = testClock().nowMs();
  const response = await post(asking, PLAIN.chat, {}, { headers: { 'x-stainless-timeout': '300' } });
  expect(testClock().nowMs() - startMs).toBeLessThan(300_000);
  expect(await response.text()).toContain('was not run');
});

it('an outage of the control plane fails the request, and is not what the message of a policy describes', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const { address } = await world.start(payments([OWN_SLOTS], '  denialMessage: Ask a colleague.\n'));
  const settings = { control: { addresses: [address], isEncrypted: false } };
  const sidecar = await startAsking({ policies: undefined, settings, provider: { script: script() } });
  await settled();
  await world.close();
  await idle();
  const response = await post(sidecar, PLAIN.chat, {}, { headers: PATIENT });
  expect([response.status, response.headers.get('flyball-reason')]).toEqual([503, 'APPROVAL_UNAVAILABLE']);
  expect(await response.text()).not.toContain('colleague');
});

it("Bedrock's stream ends with an exception that clients retry", () => {
  const { out, writes } = recordWrites();
  const response = new InterruptibleResponse(out, testClock());
  response.begin(200, ['content-type', 'application/vnd.amazon.eventstream']);
  response.interrupt({ response: toJsonResponse(503, { message: 'no' }), event: '' }, () => undefined);
  expect(String(Buffer.concat(writes))).toContain('serviceUnavailableException');
});
