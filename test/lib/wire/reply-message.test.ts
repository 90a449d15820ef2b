import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { readReply, toReplyMessage } from '../../../lib/wire/reply-message.ts';
import { ShardReplySchema } from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { replies } from './message-samples.ts';

describe('a reply', () => {
  it('round-trips through encoding', async () => {
    await fc.assert(
      fc.property(replies, (reply) => {
        const bytes = toBinary(ShardReplySchema, toReplyMessage(reply));
        expect(readReply(fromBinary(ShardReplySchema, bytes))).toEqual(reply);
      }),
    );
  });

  it('always sets `spreads`, without which a sidecar of 0.7 drops its shares', async () => {
    await fc.assert(fc.property(replies, (reply) => toReplyMessage(reply).spreads));
  });

  it('is decoded as a denial even if its reason is from a newer version', () => {
    const answers = [{ id: 1n, refusedClass: 'THROTTLED', reason: 'NEW_REASON', waitMs: 5n }];
    const read = readReply(create(ShardReplySchema, { answers }));
    expect(read.reserveReplies).toMatchObject([{ kind: 'refused', id: 1, class: 'UNAVAILABLE', waitMs: 5 }]);
  });

  it('is rejected if its grant is negative', () => {
    const message = create(ShardReplySchema, { shares: [{ bucket: 1n, number: 1n, share: -1n }] });
    expect(() => readReply(message)).toThrow(/^shares.share /);
  });
});
