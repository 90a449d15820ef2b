// Converts between WebSocket messages and server-sent events, because an `Exchange` reads responses as server-sent
// events.

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const DATA = Buffer.from('data: ');
const END_BYTES = '\n\n'.length;

/**
 * Encodes each message as a server-sent event. Carriage returns are replaced with spaces, which is safe because in JSON
 * they can only be whitespace.
 */
export function toFrames(messages: readonly Buffer[]): Buffer {
  let bytes = 0;
  for (const { length } of messages) bytes += DATA.length + length + END_BYTES;
  const frames = Buffer.allocUnsafe(bytes);
  let at = 0;
  for (const message of messages) {
    frames.set(DATA, at);
    frames.set(message, at + DATA.length);
    at += DATA.length + message.length + END_BYTES;
    frames[at - 2] = 0;
    frames[at - 1] = 0;
  }
  // Searching all messages together costs about the same as searching one.
  if (frames.includes(LINE_FEED) || frames.includes(CARRIAGE_RETURN))
    return Buffer.concat(messages.map(toLines));
  at = 0;
  for (const { length } of messages) {
    at += DATA.length + length + END_BYTES;
    frames[at - 2] = LINE_FEED;
    frames[at - 1] = LINE_FEED;
  }
  return frames;
}

function toLines(message: Buffer): Buffer {
  const lines = message.toString('latin1').replaceAll('\r', ' ').replaceAll('\n', '\ndata: ');
  return Buffer.from(`data: ${lines}\n\n`, 'latin1');
}

/**
 * Extracts the data of each server-sent event. `frames` must contain complete events, in the format that `toFrames` and
 * the rest of the sidecar write.
 */
export function messagesOf(frames: Buffer): Buffer[] {
  const { buffer, byteOffset } = frames;
  const messages: Buffer[] = [];
  for (let at = 0; at < frames.length;) {
    const end = frames.indexOf(LINE_FEED, at);
    if (frames[at] !== DATA[0] || frames[end + 1] !== LINE_FEED)
      return [...messages, ...fromLines(frames.subarray(at))];
    messages.push(Buffer.from(buffer, byteOffset + at + DATA.length, end - at - DATA.length));
    at = end + END_BYTES;
  }
  return messages;
}

function fromLines(frames: Buffer): Buffer[] {
  return frames
    .toString('latin1')
    .split('\n\n')
    .map((frame) => frame.split('\n').filter((line) => line.startsWith('data: ')))
    .filter((lines) => lines.length > 0)
    .map((lines) => Buffer.from(lines.map((line) => line.slice(DATA.length)).join('\n'), 'latin1'));
}
