// What a flood of invalid tokens costs a gateway, and its other callers.

import { Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import type { CallerAccess } from '../../../../sidecar/front-ends/gateway/callers/caller-access.ts';
import { SignInQueue } from '../../../../sidecar/front-ends/gateway/callers/sign-in-queue.ts';
import { GatewayBounds } from '../../../../sidecar/front-ends/gateway/gateway-bounds.ts';
import { SignIns } from '../../../../sidecar/front-ends/gateway/sign-ins.ts';
import type { RequestHead } from '../../../../sidecar/transport/http1/head.ts';
import { advance, useVirtualTime } from '../../../time/virtual-time.ts';

const clock = useVirtualTime();

const FLOODER = '192.0.2.1';

/** Tokens that start with `good` are valid until they are revoked. */
function start() {
  const [checked, said, revoked]: [string[], string[], Set<string>] = [[], [], new Set()];
  const authenticate: CallerAccess['authenticate'] = async ({ fields: [, token = ''] }) => {
    checked.push(token);
    return token.startsWith('good') && !revoked.has(token)
      ? { kind: 'caller', user: 'ann', id: undefined, claims: {}, token }
      : { kind: 'rejected', reason: 'invalid', detail: token };
  };
  const sizes = { newConnections: 4, idleConnections: 4, requests: 4, webSockets: 4 };
  const bounds = new GatewayBounds(() => undefined, sizes);
  const signIns = new SignIns(
    { clock, access: { authenticate }, bounds, say: (line) => void said.push(line) },
    new SignInQueue(clock, { perSecond: 10, burst: 5, waiting: 50 }),
  );
  let port = 0;
  const send = (token: string, address = FLOODER) => {
    const socket = Object.defineProperties(new Socket(), {
      remoteAddress: { value: address },
      remotePort: { value: ++port },
    });
    bounds.accept(socket);
    // Only the fields of the head are read.
    const request = { fields: ['flyball-user-token', token] } as unknown as RequestHead;
    const sent = { connection: { id: port, isOpen: true }, socket, kind: 'waiting' as string | undefined };
    void signIns
      .authenticate({ request, connection: sent.connection }, socket, () => undefined)
      .then((result) => {
        sent.kind = result?.kind;
      });
    return sent;
  };
  const flood = (count: number) => Array.from({ length: count }, (_, at) => send(`forged-${at}`));
  return { checked, said, revoked, send, flood };
}

it('invalid tokens are checked at a bounded rate', async () => {
  const { checked, flood } = start();
  flood(50);
  await advance(2_000);
  expect(checked).toHaveLength(5 + 20);
});

it('valid tokens do not use up that rate', async () => {
  const { send } = start();
  const sent = Array.from({ length: 50 }, (_, at) => send(`good-${at}`));
  await setImmediate();
  expect(new Set(sent.map(({ kind }) => kind))).toEqual(new Set(['caller']));
});

it('a token that has signed in does not wait during a flood, until it is revoked', async () => {
  const { send, flood, revoked } = start();
  send('good');
  await setImmediate();
  flood(50);
  const kinds = [];
  for (let at = 0; at < 3; at++) {
    const sent = send('good');
    await setImmediate();
    kinds.push(sent.kind);
    revoked.add('good');
  }
  expect(kinds).toEqual(['caller', 'rejected', 'waiting']);
});

it('a new token from another address overtakes the flood', async () => {
  const { send, flood } = start();
  flood(50);
  const sent = send('good', '192.0.2.2');
  await advance(300);
  expect(sent.kind).toBe('caller');
});

it.each([
  ['fits into the queue', 10],
  ['overflows the queue', 500],
])(
  'a new token from the address of a flood that %s is accepted, and keeps its connection',
  async (_, count) => {
    const { send, flood } = start();
    flood(count);
    const sent = send('good');
    flood(10);
    await setImmediate();
    expect([sent.kind, sent.socket.destroyed]).toEqual(['waiting', false]);
    flood(count);
    await advance(5_000);
    expect(sent.kind).toBe('caller');
  },
);

it('the token of a client that has disconnected is not checked', async () => {
  const { checked, flood } = start();
  for (let round = 0; round < 20; round++) for (const { connection } of flood(25)) connection.isOpen = false;
  await advance(5_000);
  expect(checked).toHaveLength(5);
});

it('failures are logged in one line a minute, without their tokens', async () => {
  const { said, flood } = start();
  flood(50);
  await advance(180_000);
  flood(1);
  await setImmediate();
  expect(said).toEqual([
    'failed sign-in from 192.0.2.1 (invalid)',
    'more failed sign-ins in the last minute: 49 invalid; the most from 192.0.2.1 (49)',
    'failed sign-in from 192.0.2.1 (invalid)',
  ]);
});
