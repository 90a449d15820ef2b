import { expect, it } from 'vitest';
import type { SidecarReport } from '../../../core/lease/protocol/reserve-messages.ts';
import { ReserveClient } from '../../../core/lease/sidecar/reserve-client.ts';
import { MessageBacklog } from '../../../operator/sidecars/message-backlog.ts';
import { costOf, createCall } from '../../core/sample-rules.ts';

const EMPTY = { ...new ReserveClient(0).takeLastReport(1, 0), leaving: false };
const REQUEST = {
  id: 1,
  rules: ['r'],
  call: createCall(),
  cost: costOf({ Requests: 1 }),
  metering: 'complete',
  maxHoldMs: 0,
  callerHash: 1,
  isRunning: false,
} as const;
const ASKS = { reserveRequests: [REQUEST] };
const ENDS = { ends: [{ id: 1, used: undefined }] };

it.each<[string, Partial<SidecarReport>[], number]>([
  ['skips a request that is repeated', [ASKS, ASKS, ASKS], 3],
  ['skips a request that is withdrawn', [ASKS, ENDS], 2],
  ['handles a request that is sent once', [ASKS, {}], 1],
  ['handles a completion that is sent once', [ENDS, {}], 1],
  [
    'handles a running call that has ended since',
    [{ reserveRequests: [{ ...REQUEST, isRunning: true }] }, ENDS],
    1,
  ],
  ['handles a report to another shard', [{ shard: 1 }, {}], 1],
  ['handles a report of another session', [{ session: 1 }, {}], 1],
  ['handles a last report', [{ leaving: true }, {}], 1],
  ['reads only 16 messages ahead', Array.from({ length: 100 }, () => ({})), 16],
])('a replica with a backlog %s', (_, reports, firstHandled) => {
  const unread = reports.map((fields, at) => ({ report: { ...EMPTY, ...fields, seq: at + 1 } }));
  expect(new MessageBacklog(() => unread.shift()).take()?.report.seq).toBe(firstHandled);
});
