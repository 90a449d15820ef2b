// Normalizes a decision log into UTF-8 blocks with one record per line, even if log rotation, a shell or a JSON tool
// has transformed it.

import { createReadStream } from 'node:fs';
import { pipeline, type Transform } from 'node:stream';
import { createGunzip, createZstdDecompress } from 'node:zlib';
import { Problem } from '../../../lib/runtime/problem.ts';
import { encodingOf } from '../../../lib/runtime/text-file.ts';

type Blocks = AsyncIterable<Buffer>;

const BLOCK_BYTES = 256 * 1_024;
/** Enough bytes to detect each format. */
const HEAD_BYTES = 64;

const CR = 0x0d;
const LF = 0x0a;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;

/** Compression formats, detected by their magic bytes (in hex) because rotated files can have any name. */
const COMPRESSIONS: readonly { name: string; magic: string; open?: () => Transform }[] = [
  { name: 'gzip', magic: '1f8b', open: () => createGunzip({ chunkSize: BLOCK_BYTES }) },
  { name: 'zstd', magic: '28b52ffd', open: () => createZstdDecompress({ chunkSize: BLOCK_BYTES }) },
  { name: 'bzip2', magic: '425a68' },
  { name: 'xz', magic: 'fd377a585a' },
  { name: 'lz4', magic: '04224d18' },
  { name: 'zip', magic: '504b0304' },
];

/** Matches the start of the output of `jq .` and `jq --slurp`. */
const REFORMATTED = /^\s*(?:\[\s*\{|\{[ \t]*[\r\n])/;

/**
 * Yields the log at `path`, or standard input for `-`. Blocks may end mid-line.
 * @throws Problem (NOT_FOUND) if the file cannot be read, or (INVALID) if it cannot be decompressed.
 */
export async function* readLogBlocks(path: string): AsyncGenerator<Buffer> {
  const unpacked = byHead(readBytes(path), (head, blocks) => decompress(path, head, blocks));
  const decoded = byHead(unpacked, toUtf8);
  const lines = byHead(decoded, (head, blocks) => (REFORMATTED.test(`${head}`) ? toLines(blocks) : blocks));
  for await (const block of lines) {
    for (let at = block.indexOf(CR); at !== -1; at = block.indexOf(CR, at)) block[at] = LF;
    yield block;
  }
}

async function* readBytes(path: string): AsyncGenerator<Buffer> {
  try {
    // A stream without an encoding yields Buffers, which its type does not reflect.
    yield* (path === '-' ? process.stdin : createReadStream(path, { highWaterMark: BLOCK_BYTES })) as Blocks;
  } catch (error) {
    throw new Problem(
      'NOT_FOUND',
      `cannot read the decision log ${path}: check the path and its permissions`,
      error,
    );
  }
}

/**
 * Converts all blocks with `convert`, which also receives the first bytes to detect the format. They are buffered
 * because a pipe cannot be read twice.
 */
async function* byHead(
  source: AsyncGenerator<Buffer>,
  convert: (head: Buffer, blocks: Blocks) => Blocks,
): AsyncGenerator<Buffer> {
  let head = Buffer.alloc(0);
  async function* all(): Blocks {
    yield head;
    yield* source;
  }
  try {
    while (head.length < HEAD_BYTES) {
      const next = await source.next();
      if (next.done === true) break;
      head = Buffer.concat([head, next.value]);
    }
    yield* convert(head.subarray(0, HEAD_BYTES), all());
  } finally {
    await source.return(undefined);
  }
}

async function* decompress(path: string, head: Buffer, blocks: Blocks): Blocks {
  const compression = COMPRESSIONS.find(({ magic }) => head.toString('hex').startsWith(magic));
  if (compression === undefined) return yield* blocks;
  const { name, open } = compression;
  const subject = `the decision log ${path} is compressed with ${name}`;
  if (open === undefined) throw new Problem('INVALID', `${subject}: decompress it, or use gzip or zstd`);
  try {
    // An error of either stream ends the iteration.
    yield* pipeline(blocks, open(), () => undefined);
  } catch (error) {
    if (error instanceof Problem) throw error;
    throw new Problem('INVALID', `${subject}, but is corrupt or truncated: copy it again, or omit it`, error);
  }
}

async function* toUtf8(head: Buffer, blocks: Blocks): Blocks {
  const encoding = encodingOf(head);
  if (encoding === 'utf-8') return yield* blocks;
  const decoder = new TextDecoder(encoding);
  for await (const block of blocks) yield Buffer.from(decoder.decode(block, { stream: true }));
}

async function* toLines(blocks: Blocks): Blocks {
  const lines = new ObjectLines();
  for await (const block of blocks) yield lines.convert(block);
}

/** Writes each top-level JSON object on its own line, and drops any text between the objects. */
class ObjectLines {
  #depth = 0;
  #isInText = false;
  #isEscaped = false;

  convert(block: Buffer): Buffer {
    const lines = Buffer.allocUnsafe(2 * block.length);
    let length = 0;
    for (const byte of block) {
      if (this.#depth === 0 && byte !== OPEN_BRACE) continue;
      if (this.#isInText) this.#readText(byte);
      else this.#readSyntax(byte);
      if (byte !== LF && byte !== CR) lines[length++] = byte;
      if (this.#depth === 0) lines[length++] = LF;
    }
    return lines.subarray(0, length);
  }

  #readSyntax(byte: number): void {
    if (byte === QUOTE) this.#isInText = true;
    else if (byte === OPEN_BRACE) this.#depth += 1;
    else if (byte === CLOSE_BRACE) this.#depth -= 1;
  }

  #readText(byte: number): void {
    // A JSON string cannot contain a line break, so this record was truncated. Reset, so that it does not swallow the
    // following records.
    if (byte === LF) this.#depth = 0;
    this.#isInText = byte !== LF && (this.#isEscaped || byte !== QUOTE);
    this.#isEscaped = !this.#isEscaped && byte === BACKSLASH;
  }
}
