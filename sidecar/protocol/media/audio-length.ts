// Measures audio duration. It supports only formats whose duration can be derived from the data, because headers cannot
// be trusted.

/** The duration in milliseconds of an uncompressed WAV or an MP3 file. Undefined for any other file. */
export function audioMsOf(file: Buffer): number | undefined {
  return file.toString('latin1', 0, 4) === 'RIFF' ? wavMs(file) : mp3Ms(file);
}

/** Integer, floating point, A-law and µ-law samples. */
const UNCOMPRESSED: ReadonlySet<number> = new Set([1, 3, 6, 7]);
const EXTENSIBLE = 0xfffe;
const MAX_CHUNKS = 64;

/** Counts all bytes after the data chunk header, because streaming encoders leave its size unset. */
function wavMs(file: Buffer): number | undefined {
  let bytesPerS: number | undefined;
  let at = 12;
  for (let chunks = 0; chunks < MAX_CHUNKS && at + 8 <= file.length; chunks += 1) {
    const [name, size] = [file.toString('latin1', at, at + 4), file.readUInt32LE(at + 4)];
    at += 8;
    if (name === 'data') return bytesPerS ? (1_000 * (file.length - at)) / bytesPerS : undefined;
    if (name === 'fmt ') bytesPerS ??= bytesPerSecond(file.subarray(at, at + size));
    at += size + (size % 2);
  }
  return undefined;
}

/** Returns the byte rate, or 0 if the samples are compressed. */
function bytesPerSecond(format: Buffer): number {
  if (format.length < 16) return 0;
  const tag = format.readUInt16LE(0);
  const coding = tag === EXTENSIBLE && format.length >= 26 ? format.readUInt16LE(24) : tag;
  const [channels, samplesPerS, bits] = [
    format.readUInt16LE(2),
    format.readUInt32LE(4),
    format.readUInt16LE(14),
  ];
  return UNCOMPRESSED.has(coding) ? (channels * samplesPerS * bits) / 8 : 0;
}

/** Bit rates, by the index in a frame's header (ISO/IEC 11172-3 and 13818-3, layer III). */
const MPEG_1_KBITS = [0, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320];
const MPEG_2_KBITS = [0, 8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160];
const MPEG_1_HZ = [44_100, 48_000, 32_000];
/** Sample rate divisors, indexed by the version bits: MPEG 2.5, reserved, 2, 1. */
const HZ_DIVISORS = [4, 0, 2, 1];
/** The bytes that may follow the last frame: an ID3v1 tag. */
const TAG_BYTES = 128;

/** Sums the frame durations. Frames must be contiguous up to the end of the file. */
function mp3Ms(file: Buffer): number | undefined {
  let ms = 0;
  let at = id3Bytes(file);
  while (at + 4 <= file.length) {
    const frame = frameOf(file.readUInt32BE(at));
    if (frame === undefined) break;
    ms += frame.ms;
    at += frame.bytes;
  }
  return ms > 0 && file.length - at <= TAG_BYTES ? ms : undefined;
}

function frameOf(header: number): { readonly ms: number; readonly bytes: number } | undefined {
  const divisor = HZ_DIVISORS[(header >>> 19) & 3] ?? 0;
  const kbits = (divisor === 1 ? MPEG_1_KBITS : MPEG_2_KBITS)[(header >>> 12) & 15];
  const hz = (MPEG_1_HZ[(header >>> 10) & 3] ?? 0) / divisor;
  const isLayer3 = header >>> 21 === 0x7ff && ((header >>> 17) & 3) === 1;
  if (!isLayer3 || !kbits || !divisor || !hz) return undefined;
  const samples = divisor === 1 ? 1_152 : 576;
  return {
    ms: (1_000 * samples) / hz,
    bytes: Math.floor((125 * samples * kbits) / hz) + ((header >>> 9) & 1),
  };
}

/** The size of the ID3v2 tag at the start, written with seven bits in each byte. */
function id3Bytes(file: Buffer): number {
  if (file.toString('latin1', 0, 3) !== 'ID3') return 0;
  return 10 + file.subarray(6, 10).reduce((size, byte) => size * 128 + (byte & 0x7f), 0);
}
