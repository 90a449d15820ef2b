import { expect, it } from 'vitest';
import {
  type SidecarStream,
  type StreamObserver,
  toResponse,
} from '../../../operator/sidecars/sidecar-stream.ts';
import { SnapshotSender } from '../../../operator/sidecars/snapshot-sender.ts';

/** A stream that records the snapshots that it is sent. */
function createStream(isFull = false) {
  const observers = new Set<StreamObserver>();
  const heard: string[] = [];
  const send: SidecarStream['send'] = ({ message }) =>
    void (message.case === 'stops' && heard.push(message.value.list));
  const state = { isFull, send, observe: (observer: StreamObserver): void => void observers.add(observer) };
  // The cast is safe: a sender uses only these members.
  const stream = state as SidecarStream;
  const drain = (): void => {
    state.isFull = false;
    for (const observer of observers) observer.drained?.(stream);
  };
  const end = (): void => {
    for (const observer of observers) observer.unsubscribe(stream);
  };
  return { stream, heard, drain, end };
}

/** A sender whose snapshot is the subscriber's name and the number of changes so far. */
function createSender() {
  let version = 0;
  const left: string[] = [];
  const sender = new SnapshotSender(
    (name: string) => [toResponse({ case: 'stops', value: { list: `${name}${version}` } })],
    (topic) => void left.push(topic),
  );
  const change = (topic?: string): void => {
    version += 1;
    sender.changed(topic);
  };
  return { sender, change, left };
}

it('a full stream gets its first snapshot at once, and then only the newest, when it drains', () => {
  const { sender, change } = createSender();
  const { stream, heard, drain } = createStream(true);
  sender.start(stream, 'a');
  change();
  change();
  expect(heard).toEqual(['a0']);
  drain();
  drain();
  expect(heard).toEqual(['a0', 'a2']);
});

it('a change reaches the streams of its topic, or all streams if it has none', () => {
  const { sender, change } = createSender();
  const [a, b] = [createStream(), createStream()];
  sender.subscribe(a.stream, 'a', 'first');
  sender.subscribe(b.stream, 'b', 'second');
  change('first');
  change();
  expect([a.heard, b.heard]).toEqual([['a1', 'a2'], ['b2']]);
});

it('a stream that has ended leaves its topic, and is sent nothing', () => {
  const { sender, change, left } = createSender();
  const { stream, heard, end } = createStream();
  sender.subscribe(stream, 'a', 'first');
  end();
  change();
  sender.update(stream);
  expect([heard, left, sender.subscribersOf('first').size]).toEqual([[], ['first'], 0]);
});
