// The confirmation code, which distinguishes the person at a terminal from an agent that runs as the same user. The
// code exists only in this process's memory and on that screen.

import { randomInt, timingSafeEqual } from 'node:crypto';
import { ALPHABET } from '../../core/common/base32.ts';

export const CODE_HEADER = 'flyball-code';

/** 50 bits cannot be guessed, so wrong codes cause no lockout. An agent could abuse a lockout against the person. */
const CODE_LENGTH = 10;

/** `unseen`: there was no terminal to show a code on, so every code is wrong. `none`: no code is needed. */
export type Confirmation =
  | { readonly kind: 'code'; readonly code: string }
  | { readonly kind: 'unseen' | 'none' };

/** A new code, as it is shown: `7K3QM-X92PD`. */
export function createCode(): string {
  const characters = Array.from({ length: CODE_LENGTH }, () => ALPHABET[randomInt(ALPHABET.length)]);
  return characters.toSpliced(CODE_LENGTH / 2, 0, '-').join('');
}

/** Letter case, spaces and dashes do not count, and O, I and L are read as the digits that they look like. */
export function isConfirmed(confirmation: Confirmation, typed: string): boolean {
  if (confirmation.kind !== 'code') return confirmation.kind === 'none';
  const [right, given] = [toPlain(confirmation.code), toPlain(typed)];
  return right.length === given.length && timingSafeEqual(right, given);
}

function toPlain(code: string): Buffer {
  return Buffer.from(
    code.toUpperCase().replaceAll(/[\s-]/g, '').replaceAll('O', '0').replaceAll(/[IL]/g, '1'),
  );
}
