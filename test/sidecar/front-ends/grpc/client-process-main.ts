// The process behind dead-clients.slow.test.ts: makes a reservation, prints its id and keeps running.
// Run: node client-process-main.ts TARGET TTL_MS, where a ttl of 0 is none.

import { LimitsClient } from './limits-client.ts';
import { TOOL } from './tool.ts';

const [target = '', ttlMs = '0'] = process.argv.slice(2);
const client = new LimitsClient(target);
const { reservationId } = await client.reserve({
  call: TOOL,
  ...(ttlMs === '0' ? {} : { ttlMs: Number(ttlMs) }),
});
process.send?.(reservationId);
process.on('message', () => undefined);
