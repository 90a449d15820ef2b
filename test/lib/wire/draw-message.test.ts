import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { readDrawReply } from '../../../lib/wire/draw-message.ts';
import { DrawResponseSchema } from '../../../proto/gen/flyball/v1/control_service_pb.ts';

it('rejects a reply that returns more than was leased, which would corrupt its record', () => {
  const name = { ruleId: 'rule', kind: 'key' };
  const chunks = [{ name, holder: 'first', leasedTotal: 1, returned: 2 }];
  expect(() => readDrawReply(create(DrawResponseSchema, { chunks }))).toThrow('chunks.returned is above');
});
