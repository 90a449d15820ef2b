import { expect, it } from 'vitest';
import { BATCH, MAX_QUEUED, SpanQueue } from '../../../../sidecar/observe/otlp/span-queue.ts';
import { testClock } from '../../../time/test-clock.ts';
import { advance, useVirtualTime } from '../../../time/virtual-time.ts';

useVirtualTime();

/** A queue of numbers whose collector responds when the test tells it to. */
function createQueue() {
  const sent: number[][] = [];
  const answers: ((isTaken: boolean) => void)[] = [];
  const dropped = { queue_full: 0, export_failed: 0 };
  const queue = new SpanQueue<number>(
    (batch) => {
      sent.push(batch);
      return new Promise((resolve) => answers.push(resolve));
    },
    (cause, spans) => {
      dropped[cause] += spans;
    },
    testClock(),
  );
  let added = 0;
  const add = (spans: number): void => {
    for (let at = 0; at < spans; at++) queue.add(added++);
  };
  const answer = async (isTaken: boolean): Promise<void> => {
    answers.shift()?.(isTaken);
    await advance(1);
  };
  return { queue, sent, dropped, add, answer };
}

it('exports spans after one second or when a batch is full, but never synchronously during a call', async () => {
  const { sent, add, answer } = createQueue();
  add(2);
  await advance(999);
  expect(sent).toEqual([]);
  await advance(1);
  await answer(true);
  add(BATCH);
  expect(sent).toEqual([[0, 1]]);
  await advance(1);
  expect(sent[1]).toHaveLength(BATCH);
});

it('bounds the queue while the collector is unresponsive, and sends or counts every span', async () => {
  const { sent, dropped, add, answer } = createQueue();
  add(BATCH);
  await advance(1);
  add(MAX_QUEUED + 7);
  await advance(60_000);
  expect(sent).toHaveLength(1);
  await answer(false);
  for (let batch = 0; batch < MAX_QUEUED / BATCH; batch++) await answer(true);
  expect(sent.flat()).toEqual(Array.from({ length: BATCH + MAX_QUEUED }, (_, at) => at));
  expect(dropped).toEqual({ queue_full: 7, export_failed: BATCH });
});

it('a flush sends remaining spans immediately and drops the rest after a failure', async () => {
  const { queue, sent, dropped, add, answer } = createQueue();
  add(2 * BATCH + 1);
  const flushed = queue.flush();
  await answer(true);
  await answer(false);
  await flushed;
  expect(sent).toHaveLength(2);
  expect(dropped.export_failed).toBe(BATCH + 1);
});
