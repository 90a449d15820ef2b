// Agents routinely drop their sockets. A dropped call must not leak resources.

import { expect, it, onTestFinished } from 'vitest';
import { WebSocket } from 'ws';
import { createProvider } from '../../../../examples/provider/provider.ts';
import { ABORTS } from '../../../storm.ts';
import { policyOf } from '../../governed.ts';
import { startSidecarProcess } from '../../sidecar-process.ts';
import { until } from '../../until.ts';
import { readGauges, readMetric, untilNothingOpen } from '../http/books.ts';
import { ENDLESS } from './mock-realtime.ts';
import { MockSockets } from './mock-sockets.ts';
import { CREATE, RESPONSES, TOKENS } from './world.ts';

const AT_ONCE = 32;
/** Calls made before measuring, so that warm-up allocations do not count as leaks. */
const WARM_UP = 1_000;
const MAX_HEAP_GROWTH_BYTES = 3 * 1_024 * 1_024;

const POLICIES = policyOf([TOKENS, '{name: slots, unit: Concurrency, max: 24, onLimit: {maxWait: 30s}}']);
const HEADERS = { authorization: 'Bearer key', 'x-provider-fault': 'stall:4' };

/** Starts an endless response and disconnects after `afterEvents` events. */
function abortOne(url: string, create: object, afterEvents: number): Promise<unknown> {
  const socket = new WebSocket(url, { headers: HEADERS, perMessageDeflate: false });
  let left = afterEvents;
  socket.on('open', () => socket.send(JSON.stringify(create), () => left === 0 && socket.terminate()));
  socket.on('message', (message: Buffer) => {
    if (message.includes('"response.') && --left === 0) socket.terminate();
  });
  return new Promise((resolve) => socket.on('close', resolve));
}

it.for([
  ['responses', RESPONSES, CREATE],
  ['realtime', '/openai/v1/realtime?model=gpt-realtime', { ...CREATE, response: { instructions: ENDLESS } }],
] as const)(
  `${ABORTS} dropped sockets at %s leave every gauge at zero and memory usage flat`,
  { timeout: 300_000 },
  async ([, path, create], { annotate }) => {
    const sockets = new MockSockets();
    const provider = await createProvider({ onUpgrade: sockets.onUpgrade, behaviour: { outputTokens: 4 } });
    const sidecar = await startSidecarProcess(POLICIES, { openai: provider.openaiBaseUrl });
    onTestFinished(() => sidecar.close().then(provider.close));
    const abortMany = async (count: number): Promise<void> => {
      let left = count;
      const work = async (): Promise<void> => {
        while (left-- > 0) await abortOne(sidecar.url + path, create, left % 3);
      };
      await Promise.all(Array.from({ length: AT_ONCE }, work));
      await untilNothingOpen(sidecar);
      await until(
        () => sockets.open,
        (open) => open === 0,
      );
    };
    await abortMany(WARM_UP);
    const before = await sidecar.measure();
    await abortMany(ABORTS);
    const after = await until(
      () => sidecar.measure(),
      ({ heapBytes }) => heapBytes - before.heapBytes < MAX_HEAP_GROWTH_BYTES,
    );
    const aborted = await readMetric(sidecar, 'flyball_calls_total', { outcome: 'aborted' });
    await annotate(`heap ${before.heapBytes} -> ${after.heapBytes} bytes; ${aborted} calls aborted`);
    expect(aborted).toBeGreaterThan(0.6 * ABORTS);
    expect(await readGauges(sidecar)).toEqual([0, 0, 0]);
  },
);
