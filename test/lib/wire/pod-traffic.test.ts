import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { readTraffic } from '../../../lib/wire/pod-traffic.ts';
import { PodTrafficSchema } from '../../../proto/gen/flyball/v1/control_service_pb.ts';

it("a replica stores a sidecar's traffic report as one short line", () => {
  const past = { upstream: 'open\nai', address: 'x'.repeat(100_000) };
  expect(readTraffic(create(PodTrafficSchema, { changedAtMs: 1n, past }))).toEqual({
    changedAtMs: 1,
    past: { upstream: 'openai', address: `${'x'.repeat(63)}…` },
  });
});

it('rejects an invalid timestamp and names the field', () => {
  const message = create(PodTrafficSchema, { changedAtMs: -1n });
  expect(() => readTraffic(message)).toThrow('pod_traffic.changed_at_ms must be an integer');
});
