import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { readTraffic } from '../../../lib/wire/pod-traffic.ts';
import { PodTrafficSchema } from '../../../proto/gen/flyball/v1/control_service_pb.ts';

it('a replica stores one short line of what a sidecar says it saw', () => {
  const past = { upstream: 'open\nai', address: 'x'.repeat(100_000) };
  expect(readTraffic(create(PodTrafficSchema, { changedAtMs: 1n, past }))).toEqual({
    changedAtMs: 1,
    past: { upstream: 'openai', address: `${'x'.repeat(63)}…` },
  });
});

it('a time that is none is denied with the name of its field', () => {
  const message = create(PodTrafficSchema, { changedAtMs: -1n });
  expect(() => readTraffic(message)).toThrow('pod_traffic.changed_at_ms is no whole number');
});
