// Encrypts a record with its own key, which is not stored. Only someone who can look the record up can read it.

import { createCipheriv, createDecipheriv, hash, randomBytes } from 'node:crypto';
import { attempt } from '../../core/common/attempt.ts';

const CIPHER = 'aes-256-gcm';
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

/** Returns the nonce, the ciphertext and its tag, in base64. `key` must be unguessable. */
export function sealText(text: string, key: string): string {
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, deriveKey(key), nonce);
  return Buffer.concat([nonce, cipher.update(text), cipher.final(), cipher.getAuthTag()]).toString('base64');
}

/** Reverses `sealText`. Returns undefined if the key is wrong or the text is damaged. */
export function unsealText(sealed: string, key: string): string | undefined {
  const bytes = Buffer.from(sealed, 'base64');
  return attempt(() => {
    const decipher = createDecipheriv(CIPHER, deriveKey(key), bytes.subarray(0, NONCE_BYTES), {
      authTagLength: TAG_BYTES,
    });
    decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
    return Buffer.concat([
      decipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES)),
      decipher.final(),
    ]).toString();
  });
}

/** The prefix sets this digest apart from the one that names the record's file. */
function deriveKey(key: string): Buffer {
  return hash('sha256', `seal\n${key}`, 'buffer');
}
