import { toBinary } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import {
  MAX_POLICIES_BYTES,
  MAX_RESPONSE_BYTES,
  toPoliciesMessage,
} from '../../../lib/wire/policies-message.ts';
import { planPublication } from '../../../operator/registry/publication.ts';
import { toResponse } from '../../../operator/sidecars/sidecar-stream.ts';
import { ConnectResponseSchema } from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { documentOf } from './sample-documents.ts';

const publisher = { at: '', by: 'tester', lineage: 'one', authors: new Map<string, string>() };

/** `count` policies with `bytes` bytes of text each. */
const documentsOf = (count: number, bytes = 0) =>
  Array.from({ length: count }, (_, n) => {
    const policy = `RateLimitPolicy/default/${n}`;
    return { policy, text: documentOf(`${n}`).padEnd(bytes), digest: `${n}`.padStart(64) };
  });

it.each([
  [
    'too large for sidecars to receive in one message',
    documentsOf(17, 2 ** 20),
    '17 policies total 17825928 bytes',
  ],
  ['too many for the registry', documentsOf(20_000), '20000 policies exceed the capacity of the registry'],
])('policies that are %s do not become active', (_what, documents, problem) => {
  expect(() => planPublication(undefined, documents, publisher)).toThrow(problem);
});

it('the largest accepted policy set fits in the message to sidecars', () => {
  const documents = documentsOf(16, MAX_POLICIES_BYTES / 16 - 8);
  expect(planPublication(undefined, documents, publisher).revision).toBe(1);
  const value = toPoliciesMessage({ revision: 2 ** 53 - 1, documents: documents.map(({ text }) => text) });
  const message = toResponse({ case: 'policies', value });
  expect(toBinary(ConnectResponseSchema, message).length).toBeLessThanOrEqual(MAX_RESPONSE_BYTES);
});
