import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { BATCH, MAX_QUEUED, SpanQueue } from '../../../../sidecar/observe/otlp/span-queue.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A queue of numbers whose collector answers when the test says so. */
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
  );
  let added = 0;
  const add = (spans: number): void => {
    for (let at = 0; at < spans; at++) queue.add(added++);
  };
  const answer = async (isTaken: boolean): Promise<void> => {
    answers.shift()?.(isTaken);
    await vi.advanceTimersByTimeAsync(0);
  };
  return { queue, sent, dropped, add, answer };
}

it('spans go out after a second, a full batch at once, and never within a call', async () => {
  const { sent, add, answer } = createQueue();
  add(2);
  await vi.advanceTimersByTimeAsync(999);
  expect(sent).toEqual([]);
  await vi.advanceTimersByTimeAsync(1);
  await answer(true);
  add(BATCH);
  expect(sent).toEqual([[0, 1]]);
  await vi.advanceTimersByTimeAsync(0);
  expect(sent[1]).toHaveLength(BATCH);
});

it('behind a collector that does not answer the queue is bounded, and every span is sent or counted', async () => {
  const { sent, dropped, add, answer } = createQueue();
  add(BATCH);
  await vi.advanceTimersByTimeAsync(0);
  add(MAX_QUEUED + 7);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(sent).toHaveLength(1);
  await answer(false);
  for (let batch = 0; batch < MAX_QUEUED / BATCH; batch++) await answer(true);
  expect(sent.flat()).toEqual(Array.from({ length: BATCH + MAX_QUEUED }, (_, at) => at));
  expect(dropped).toEqual({ queue_full: 7, export_failed: BATCH });
});

it('a flush sends what is left without waiting, and gives the rest up after a failure', async () => {
  const { queue, sent, dropped, add, answer } = createQueue();
  add(2 * BATCH + 1);
  const flushed = queue.flush();
  await answer(true);
  await answer(false);
  await flushed;
  expect(sent).toHaveLength(2);
  expect(dropped.export_failed).toBe(BATCH + 1);
});
