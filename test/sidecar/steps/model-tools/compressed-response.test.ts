import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { tools } from '../../../../sidecar/protocol/anthropic/messages/tools/dialect.ts';
import { COPIES } from '../../../../sidecar/protocol/response/response-memory.ts';
import { GuardedResponse } from '../../../../sidecar/steps/model-tools/guarded-response.ts';
import { recordWrites } from './recorded-response.ts';

const MAX_BYTES = 32_000_000;

it('waits for enough free memory for the maximum size before decoding a large response, then accounts for the actual size', () => {
  const body = JSON.stringify({ content: [{ type: 'text', text: 'a'.repeat(5_000_000) }] });
  const { out, writes } = recordWrites();
  let [peakBytes, freeBytes] = [0, MAX_BYTES];
  let resume = (): void => expect.unreachable();
  const unused = () => expect.unreachable();
  const response = new GuardedResponse(
    out,
    {
      dialect: tools,
      decide: unused,
      fail: unused,
      isWatching: false,
      mayPass: () => false,
      maxBytes: MAX_BYTES,
      fields: [],
      onResponseEnd: () => false,
    },
    {
      setResponseBytes: (bytes) => {
        peakBytes = bytes === 0 ? 0 : Math.max(peakBytes, bytes);
      },
      mayGrow: (onRoom) => {
        resume = onRoom;
        return peakBytes <= freeBytes;
      },
    },
  );
  response.begin(200, ['content-encoding', 'gzip']);
  response.end(gzipSync(body));
  expect(writes).toEqual([]);
  freeBytes = COPIES * MAX_BYTES;
  resume();
  expect([writes.join('') === body, peakBytes]).toEqual([true, COPIES * body.length]);
});
