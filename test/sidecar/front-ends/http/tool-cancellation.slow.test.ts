// MCP requests over HTTP that their clients cancel or abort. For how long they keep their slots, see kept-slots.test.ts.

import type { ServerResponse } from 'node:http';
import { describe, expect, it } from 'vitest';
import { ABORTS } from '../../../storm.ts';
import { policyOf } from '../../governed.ts';
import { rpc, toolCall } from '../../mcp/sdks/messages.ts';
import { withId } from '../../mcp/sdks/odd-ids.ts';
import { readEntry, readGauges, readMetric, untilHeld, untilNothingOpen, untilOpen } from './books.ts';
import { DELETE, DONE, EVENTS, useOfficeServer } from './office-server.ts';
import { connectRaw, requestOf } from './raw-client.ts';

const office = useOfficeServer();
const { connect, start, send, handshake } = office;

describe('an MCP request cancelled on an open connection', () => {
  const ONE_SLOT = policyOf(['{name: slots, unit: Concurrency, max: 1}']);
  const SESSION = ['Mcp-Session-Id: s'];
  const cancel = (requestId: number): string =>
    JSON.stringify({ jsonrpc: '2.0', method: 'notifications/cancelled', params: { requestId } });
  const EMPTY = { status: 200, body: Buffer.alloc(0) };

  /** Starts a call that stays pending. The server responds only to later requests. */
  async function startCall(lines = SESSION) {
    await start(ONE_SLOT);
    await handshake();
    const arrived = new Promise<ServerResponse>((resolve) => {
      office.respond = resolve;
    });
    const client = connect(office.governed.sidecar.port);
    await client.send(requestOf('POST /upstream/office/mcp', toolCall('first'), lines));
    const response = await arrived;
    office.respond = (later) => later.writeHead(202).end();
    return { client, response };
  }

  it('is never sent to the server if it was being held', async () => {
    const { client, response } = await startCall();
    const held = send('/mcp', toolCall('second', {}, 2), SESSION);
    await untilHeld(office.governed, 1);
    const both = `[${cancel(1)},${cancel(2)}]`;
    await send('/mcp', both, SESSION);
    response.end();
    await untilNothingOpen(office.governed);
    expect([await client.answer(), await held]).toMatchObject([EMPTY, EMPTY]);
    expect(office.received.map(({ body }) => String(body))).toEqual([toolCall('first'), both]);
  });

  it('is not confused with a request whose large id rounds to the same number', async () => {
    const { response } = await startCall();
    const [kept, cancelled] = ['9007199254740992', '9007199254740993'];
    const first = send('/mcp', withId(toolCall('kept'), kept), SESSION);
    const held = send('/mcp', withId(toolCall('cancelled'), cancelled), SESSION);
    await untilHeld(office.governed, 2);
    await send('/mcp', withId(cancel(1), cancelled), SESSION);
    expect(await held).toMatchObject(EMPTY);
    await send('/mcp', cancel(1), SESSION);
    response.end();
    expect((await first).status).toBe(202);
  });

  it('is never sent to the server if its body was still being read', async () => {
    await start(ONE_SLOT);
    await handshake();
    const client = connect(office.governed.sidecar.port);
    const request = requestOf('POST /upstream/office/mcp', toolCall('first'), SESSION);
    await client.send(request.subarray(0, -1));
    await untilOpen(office.governed, 1);
    await send('/mcp', cancel(1), SESSION);
    await client.send(request.subarray(-1));
    expect(await client.answer()).toMatchObject(EMPTY);
    await untilNothingOpen(office.governed);
    expect(office.received.map(({ body }) => String(body))).toEqual([cancel(1)]);
  });

  it('ends its stream cleanly, and frees its slot when the server has finished', async () => {
    const { client, response } = await startCall();
    response.writeHead(200, EVENTS).write(': hi\n\n');
    await client.received(': hi');
    await send('/mcp', cancel(1), SESSION);
    expect(String((await client.answer()).body)).toBe(': hi\n\n');
    response.end();
    await untilNothingOpen(office.governed);
  });

  it('still receives the full response if it is already in flight', async () => {
    const { client, response } = await startCall();
    response.writeHead(200, { 'content-length': DONE.length }).write(DONE.slice(0, 10));
    await client.received('jsonrpc');
    await send('/mcp', cancel(1), SESSION);
    response.end(DONE.slice(10));
    expect(String((await client.answer()).body)).toBe(DONE);
  });

  it.each([
    ['another id', SESSION, 2, SESSION],
    ['another session', SESSION, 1, ['Mcp-Session-Id: t']],
    ['no session, where ids are ambiguous', [], 1, []],
  ])('is not affected by a cancellation with %s', async (_, ofCall, id, ofCancel) => {
    await startCall(ofCall);
    await send('/mcp', cancel(id), ofCancel);
    expect(await readGauges(office.governed)).toEqual([1, 0, 1]);
  });
});

it(`leaves every gauge at zero after ${ABORTS} aborted streams`, async () => {
  await start(policyOf(['{name: slots, per: [tool], unit: Concurrency, max: 24}']));
  const running = new Map<unknown, ServerResponse>();
  office.respond = (response) => {
    response.writeHead(200, EVENTS).write('id: 1\ndata:\n\ndata: {"jsonrpc"');
    const caller = response.req.headers['x-caller'];
    if (caller === undefined) response.end();
    else running.set(caller, response);
  };
  // If the batch includes a list request, the sidecar inspects the response stream.
  const bodies = [DELETE, `[${DELETE},${rpc('tools/list')}]`];
  const abortOne = async (caller: number, turn: number): Promise<void> => {
    const client = connectRaw(office.governed.sidecar.port);
    const waits = turn % 5 > 0;
    const lines = waits ? [`X-Caller: ${caller}`] : [];
    await client.send(requestOf('POST /upstream/office/mcp', bodies[turn % 2] ?? '', lines));
    if (waits) await client.received('data:');
    client.destroy();
    if (!waits) return;
    // The server finishes once the sidecar has recorded the abort. Until then the call keeps its slot.
    await readEntry(office.governed, /flyball-decision: (\w+)/.exec(client.text())?.[1] ?? '');
    running.get(String(caller))?.end();
  };
  const abortMany = async (_: unknown, caller: number): Promise<void> => {
    for (let turn = 0; turn < ABORTS / 40; turn++) await abortOne(caller, turn);
  };
  await Promise.all(Array.from({ length: 40 }, abortMany));
  await untilOpen(office.governed, 0);
  await untilNothingOpen(office.governed);
  expect(
    await readMetric(office.governed, 'flyball_calls_total', { outcome: 'aborted' }),
  ).toBeGreaterThanOrEqual(0.8 * ABORTS);
  expect(await readGauges(office.governed)).toEqual([0, 0, 0]);
});
