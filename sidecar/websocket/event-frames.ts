// Converts between the messages of a socket and server-sent events, the form in which an `Exchange` reads answers.

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const DATA = Buffer.from('data: ');
const END = Buffer.from('\n\n');

/** The event with this message as its data. A carriage return, which JSON has only as white space, becomes a space. */
export function toFrame(message: Buffer): Buffer {
  if (!message.includes(LINE_FEED) && !message.includes(CARRIAGE_RETURN))
    return Buffer.concat([DATA, message, END]);
  const lines = message.toString('latin1').replaceAll('\r', ' ').replaceAll('\n', '\ndata: ');
  return Buffer.from(`data: ${lines}\n\n`, 'latin1');
}

/** The data of each event. `frames` are whole events, as `toFrame` and the sidecar's own code write them. */
export function messagesOf(frames: Buffer): Buffer[] {
  const isOneLine = frames.indexOf(LINE_FEED) === frames.length - END.length;
  if (isOneLine && frames[0] === DATA[0]) return [frames.subarray(DATA.length, -END.length)];
  return frames
    .toString('latin1')
    .split('\n\n')
    .map((frame) => frame.split('\n').filter((line) => line.startsWith('data: ')))
    .filter((lines) => lines.length > 0)
    .map((lines) => Buffer.from(lines.map((line) => line.slice(DATA.length)).join('\n'), 'latin1'));
}
