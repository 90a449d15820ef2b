// Encodes a confirmation code for its HTTP header.

const MAX_CODE_BYTES = 1_024;

/** Converts a typed code to a byte string without control characters, as a header requires. */
export function toCodeHeader(typed: string): string {
  return Buffer.from(typed.replaceAll(/\p{Cc}/gu, '').trim()).toString('latin1', 0, MAX_CODE_BYTES);
}
