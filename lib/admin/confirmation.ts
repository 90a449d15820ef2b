// The confirmation code, which distinguishes a person from an agent that runs as the same user. The code is never
// stored in a file or environment variable. Either this process generates the code and shows it on its terminal, or it
// knows only the code's hash.

import { hash, randomInt, timingSafeEqual } from 'node:crypto';
import { ALPHABET } from '../../core/common/base32.ts';
import type { RouteDenial } from '../runtime/health-server.ts';

export const CODE_HEADER = 'flyball-code';

/** A placeholder that is never a valid code. A process accepts it only if it requires none, and otherwise shows its code. */
export const NO_CODE = '-';

/**
 * The code has 50 bits, so it cannot be guessed. Wrong attempts do not trigger a lockout, because an agent could abuse
 * that to lock out the user.
 */
const CODE_LENGTH = 10;

/**
 * How the confirmation code is checked.
 * - `code`: this process generated the code. `onMismatch` is called for each attempt without that code.
 * - `hash`: the user chose the code. `sha256` is its hash, in lower-case hexadecimal.
 * - `unseen`: there was no terminal to display a code on, so every code is rejected.
 * - `none`: no code is required.
 */
export type Confirmation =
  | { readonly kind: 'code'; readonly code: string; readonly onMismatch?: () => void }
  | { readonly kind: 'hash'; readonly sha256: string }
  | { readonly kind: 'unseen' | 'none' };

/** Generates a code in its display format, such as `7K3QM-X92PD`. */
export function createCode(): string {
  const characters = Array.from({ length: CODE_LENGTH }, () => ALPHABET[randomInt(ALPHABET.length)]);
  return characters.toSpliced(CODE_LENGTH / 2, 0, '-').join('');
}

/**
 * Whether the entered code is correct. A code that the user chose must match exactly. For a generated code, letter
 * case, spaces and dashes are ignored, and O, I and L are read as the digits that they look like. `typed` is the value
 * of `CODE_HEADER`, in which each character represents one UTF-8 byte.
 */
export function isConfirmed(confirmation: Confirmation, typed: string): boolean {
  // The hash is not secret, so the comparison need not take constant time. Also accept a trailing newline, because
  // `echo CODE | sha256sum` adds one.
  if (confirmation.kind === 'hash')
    return [typed, `${typed}\n`].some(
      (each) => hash('sha256', Buffer.from(each, 'latin1')) === confirmation.sha256,
    );
  if (confirmation.kind !== 'code') return confirmation.kind === 'none';
  const [right, given] = [toPlain(confirmation.code), toPlain(typed)];
  const isRight = right.length === given.length && timingSafeEqual(right, given);
  if (!isRight) confirmation.onMismatch?.();
  return isRight;
}

/**
 * Returns the response to an admin request whose `CODE_HEADER` is missing or wrong, or undefined if it is confirmed. The
 * status is 403 if the process has no code that a person could know.
 */
export function denyUnconfirmed(
  confirmation: Confirmation,
  typed: string | undefined,
): RouteDenial | undefined {
  if (typed !== undefined && isConfirmed(confirmation, typed)) return undefined;
  return confirmation.kind === 'unseen'
    ? { status: 403, detail: 'No confirmation code is available, because this process has no terminal.' }
    : {
        status: 401,
        detail: `This action requires the confirmation code: send it in the ${CODE_HEADER} header.`,
      };
}

function toPlain(code: string): Buffer {
  return Buffer.from(
    code.toUpperCase().replaceAll(/[\s-]/g, '').replaceAll('O', '0').replaceAll(/[IL]/g, '1'),
  );
}
