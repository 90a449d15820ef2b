// The client process for dead-clients.slow.test.ts. It makes a reservation, prints its id and keeps running.
// Run: node client-process-main.ts TARGET TTL_MS, where 0 means no ttl.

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
