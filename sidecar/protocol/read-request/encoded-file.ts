// Recognizes a file in Base64 by sampling a JSON string, in constant time.

/** A shorter string costs about as many tokens as one image does, so nothing is gained by telling them apart. */
const MIN_BYTES = 4_096;
const SAMPLE_BYTES = 128;
const SAMPLES = 8;

const DATA_URL = /^data:[^,\s]*;base64,/;
/** Both alphabets of RFC 4648, with the backslashes of escaped slashes and line breaks. */
const BASE64 = /^[\w+/=\\-]+$/;

/** Whether the content of a JSON string, `bytes[start, end)`, is a long data URL or long bare Base64. */
export function isEncodedFile(bytes: Buffer, start: number, end: number): boolean {
  if (end - start < MIN_BYTES) return false;
  const step = Math.floor((end - start - SAMPLE_BYTES) / (SAMPLES - 1));
  for (let sample = 0; sample < SAMPLES; sample += 1) {
    const from = start + sample * step;
    const text = bytes.toString('latin1', from, from + SAMPLE_BYTES);
    if (!BASE64.test(text) && !(sample === 0 && DATA_URL.test(text))) return false;
  }
  return true;
}
