// Silent recordings of a known length.

/** Builds a WAV file of 16-bit mono samples. */
export function wavOf(seconds: number, hz = 8_000): Buffer<ArrayBuffer> {
  const dataBytes = 2 * Math.round(seconds * hz);
  const file = Buffer.alloc(44 + dataBytes);
  file.write('RIFF....WAVEfmt ', 'latin1');
  file.writeUInt32LE(36 + dataBytes, 4);
  file.writeUInt32LE(16, 16);
  file.writeUInt16LE(1, 20);
  file.writeUInt16LE(1, 22);
  file.writeUInt32LE(hz, 24);
  file.writeUInt32LE(2 * hz, 28);
  file.writeUInt16LE(2, 32);
  file.writeUInt16LE(16, 34);
  file.write('data', 36);
  file.writeUInt32LE(dataBytes, 40);
  return file;
}

/** Builds an MP3 file of 24 ms frames: MPEG-1 layer III at 48 kHz and 32 kbit/s. */
export function mp3Of(frames: number): Buffer<ArrayBuffer> {
  const frame = Buffer.concat([Buffer.from([0xff, 0xfb, 0x14, 0xc0]), Buffer.alloc(92)]);
  return Buffer.concat(Array.from({ length: frames }, () => frame));
}
