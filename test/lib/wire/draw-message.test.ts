import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { readDrawReply } from '../../../lib/wire/draw-message.ts';
import { DrawResponseSchema } from '../../../proto/gen/flyball/v1/control_service_pb.ts';

it('rejects a reply whose returned amount exceeds the leased amount', () => {
  const name = { ruleId: 'rule', kind: 'key' };
  const chunks = [{ name, holder: 'first', leasedTotal: 1, returned: 2 }];
  expect(() => readDrawReply(create(DrawResponseSchema, { chunks }))).toThrow(
    'chunks.returned must not exceed',
  );
});
