import { expect, it } from 'vitest';
import { Events } from '../../../../operator/kube/api/events.ts';
import { SILENT } from '../../../silent-log.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { FakeApi } from '../fake-api.ts';

const ABOUT = { apiVersion: 'v1', kind: 'Pod', namespace: 'agents', name: 'a' };
const TEXT = { type: 'Warning', reason: 'NotInjected', message: 'it uses the network of its node' } as const;

it('deduplicates an event for ten minutes, but emits a different one immediately', () => {
  const [api, clock] = [new FakeApi(), new VirtualClock()];
  const events = new Events(api, clock, SILENT);
  events.record(ABOUT, TEXT);
  events.record(ABOUT, TEXT);
  expect(api.requests.length).toBe(1);
  events.record({ ...ABOUT, name: 'b' }, TEXT);
  events.record(ABOUT, { ...TEXT, message: 'another reason' });
  expect(api.requests.length).toBe(3);
  clock.advance(600_000);
  events.record(ABOUT, TEXT);
  expect(api.requests.length).toBe(4);
});

it('emits an event again for a pod that replaces another of the same name', () => {
  const api = new FakeApi();
  const events = new Events(api, new VirtualClock(), SILENT);
  for (const uid of ['old', 'old', 'new']) events.record({ ...ABOUT, uid }, TEXT);
  expect(api.requests.length).toBe(2);
});

it('limits a flood of distinct events', () => {
  const [api, clock] = [new FakeApi(), new VirtualClock()];
  const events = new Events(api, clock, SILENT);
  for (let n = 0; n < 6_000; n++) events.record({ ...ABOUT, name: `pod-${n}` }, TEXT);
  expect(api.requests.length).toBe(5_000);
});
