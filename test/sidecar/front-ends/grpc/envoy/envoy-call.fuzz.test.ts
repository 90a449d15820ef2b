// Fuzzes the parser for Envoy's descriptors.

import { create } from '@bufbuild/protobuf';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { RateLimitRequestSchema } from '../../../../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import { ActiveRules } from '../../../../../sidecar/call/active-rules.ts';
import { ToolFacts } from '../../../../../sidecar/call/tool-facts.ts';
import { readEnvoyCall } from '../../../../../sidecar/front-ends/grpc/envoy/envoy-call.ts';
import { AgentRoster } from '../../../../../sidecar/identity/agent-roster.ts';
import { ToolMeter } from '../../../../../sidecar/protocol/meter/tool-meter.ts';
import { ANY_CHARACTER } from '../../../../any-character.ts';
import { actionOf } from '../../../../core/stops/actions.ts';
import { bookOf, startPrices } from '../../../../prices.ts';
import { VirtualClock } from '../../../../time/virtual-clock.ts';
import { WORKLOAD } from '../../../defaults.ts';

const active = new ActiveRules({ wallMs: () => 0 });
active.setStops('machine', [actionOf({ key: 'tag:job=a' })]);

const CONTEXT = {
  userTokens: { withoutToken: undefined },
  workload: WORKLOAD,
  governor: { active, toolFacts: new ToolFacts(new VirtualClock()) },
  roster: new AgentRoster(undefined),
  prices: startPrices(bookOf({}, 'alone')).prices,
  tools: new ToolMeter(),
};

const UNITS = ['requests', 'input_tokens', 'cache_read_tokens', 'total_tokens', 'cost_micros', 'compute_ms'];
const NAMES = ['agent', 'user', 'session', 'tool', 'model', 'upstream', '__proto__', 'unit', 'tag:job'];

const entry = fc.oneof(
  fc.record({ key: fc.constant('unit'), value: fc.constantFrom(...UNITS) }),
  fc.record({
    key: fc.constantFrom(...NAMES),
    value: fc.oneof(fc.constant('a'), fc.string({ unit: ANY_CHARACTER })),
  }),
);
const descriptor = fc.record(
  {
    entries: fc.array(entry, { maxLength: 3 }),
    hitsAddend: fc.oneof(fc.bigInt(0n, 1_000n), fc.bigInt(0n, 2n ** 64n - 1n)),
    isNegativeHits: fc.boolean(),
  },
  { requiredKeys: ['entries'] },
);

it('arbitrary descriptors yield either a denial or integer amounts, and duplicates do not change the amounts', async () => {
  await fc.assert(
    fc.property(fc.array(descriptor, { maxLength: 4 }), fc.nat(), (descriptors, hitsAddend) => {
      const read = (given: typeof descriptors) =>
        readEnvoyCall(create(RateLimitRequestSchema, { descriptors: given, hitsAddend }), CONTEXT, {
          kind: 'unproven',
        });
      const call = read(descriptors);
      expect(read([...descriptors, ...descriptors])).toEqual(call);
      if (call.kind === 'invalid') return;
      for (const amount of [...Array.from(call.wanted.cost), ...call.use.actual])
        expect(Number.isSafeInteger(amount) && amount >= 0).toBe(true);
    }),
  );
});
