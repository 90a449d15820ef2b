// Frames many short WebSocket messages in one batch. The ws package would write two buffers for each.

/** Frame header bytes: the first byte of an unfragmented message, and the marker for a 16-bit length. */
const WHOLE_TEXT = 0x81;
const WHOLE_BINARY = 0x82;
const TWO_BYTE_LENGTH = 126;

/** Maximum size of one batch, counting `MAX_HEAD_BYTES` per message. */
export const MAX_BATCH_BYTES = 16 * 1_024;
export const MAX_HEAD_BYTES = 4;

const SCRATCH = Buffer.allocUnsafeSlow(MAX_BATCH_BYTES);

export type Message = { readonly data: Buffer; readonly isBinary: boolean };

/** The unmasked frames (RFC 6455, 5.2) of a batch, as latin1 text. */
export function toServerFrames(batch: readonly Message[]): string {
  let at = 0;
  for (const { data, isBinary } of batch) {
    SCRATCH[at++] = isBinary ? WHOLE_BINARY : WHOLE_TEXT;
    SCRATCH[at++] = Math.min(data.length, TWO_BYTE_LENGTH);
    if (data.length >= TWO_BYTE_LENGTH) at = SCRATCH.writeUInt16BE(data.length, at);
    SCRATCH.set(data, at);
    at += data.length;
  }
  return SCRATCH.toString('latin1', 0, at);
}
