// For how long does a gateway block its event loop under ordinary calls?
//
// No input is large, so a long block comes from V8's compiler or its garbage collector. Each start is a new process, and
// only its first calls, which load code, are left out. A block is measured in CPU time of the main thread.
// Run: make bench ONLY=gateway-blocks

import { FreshStarts } from './fresh-starts.ts';
import { firstTurns, questions } from './interfaces/loads.ts';
import { Driver } from './interfaces/measure.ts';
import { startBare, startGateway } from './interfaces/model-subjects.ts';
import { QUESTIONS } from './interfaces/questions.ts';
import { startRig } from './interfaces/rig.ts';
import { pinLoad } from './pinned-process.ts';
import { createBlockMonitor } from './turn/blocks.ts';
import { MESSAGES } from './turn/messages.ts';
import { RESPONSES } from './turn/responses.ts';

const ROUNDS = 4;
const GOAL_MS = 10;
/** Few callers, because the calls that are handled in one turn of the event loop add up to one block. */
const LOADS = [questions(QUESTIONS.messages), firstTurns(MESSAGES), firstTurns(RESPONSES)].map((load) => ({
  ...load,
  callers: 2,
}));

async function measure(start: typeof startBare) {
  const monitor = await createBlockMonitor();
  await using driver = new Driver(await start(rig, monitor.env));
  const playEach = async (calls?: number): Promise<void> => {
    for (const load of LOADS) {
      await using callers = driver.open({ ...load, calls: calls ?? 3 * load.calls });
      await callers.play();
    }
  };
  await playEach(2);
  await monitor.readLongestMs();
  for (let round = 0; round < ROUNDS; round++) await playEach();
  const figures = { blockMs: await monitor.readLongestMs(), peakMib: driver.subject.peakBytes() / 2 ** 20 };
  await driver.checkCounted();
  return figures;
}

pinLoad();
await using rig = await startRig();
const starts = await FreshStarts.measure(3, async () => ({
  gateway: await measure(startGateway),
  bare: await measure(startBare),
}));
starts.printTable('ordinary calls', ['gateway', 'bare'], {
  'longest block, ms': ({ gateway, bare }, name) => (name === 'bare' ? bare : gateway).blockMs,
  'peak MiB': ({ gateway, bare }, name) => (name === 'bare' ? bare : gateway).peakMib,
});
starts.printRatio('gateway_block_vs_bare', ({ gateway, bare }) => gateway.blockMs / bare.blockMs);
starts.printRatio(`gateway_block_vs_${GOAL_MS}_ms`, ({ gateway }) => gateway.blockMs / GOAL_MS);
