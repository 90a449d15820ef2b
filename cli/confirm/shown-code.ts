// Creates and displays the confirmation code of a process.

import { hash } from 'node:crypto';
import { type Confirmation, createCode } from '../../lib/admin/confirmation.ts';
import type { SettingParser } from '../../lib/runtime/setting-parsers.ts';
import type { Terminal } from '../command/command.ts';

export type ConfirmationSetting = 'code' | 'none' | `sha256:${string}`;

const HASH_PREFIX = 'sha256:';
const HINT = 'code, none, or sha256: followed by the hash of your own code (64 hexadecimal digits)';

/**
 * Codes that result from an unset shell variable. A shell hashes one of these strings if the variable that should
 * contain the code is unset.
 */
const EMPTY_CODES = ['', '\n'];

/** An agent can cause the code to be displayed, so this bounds how often it disturbs the screen. */
const SHOW_EVERY_MS = 5_000;

const parse: SettingParser<ConfirmationSetting>['parse'] = (text) => {
  if (text === 'code' || text === 'none') return { kind: 'valid', value: text };
  const sha256 = /^sha256:([\da-f]{64})$/i.exec(text)?.[1]?.toLowerCase();
  if (sha256 === undefined) return { kind: 'invalid', problem: `is invalid; must be ${HINT}` };
  return EMPTY_CODES.some((code) => hash('sha256', code) === sha256)
    ? { kind: 'invalid', problem: 'is the hash of an empty code; hash a long random code' }
    : { kind: 'valid', value: `${HASH_PREFIX}${sha256}` };
};

export const CONFIRMATION = {
  flag: '--confirmation',
  env: 'FLYBALL_CONFIRMATION',
  parser: { form: 'code|none|sha256:HASH', hint: HINT, secret: false, parse },
  default: 'code',
  doc: 'How to confirm lifting a stop or allowing more usage: with the code shown in the terminal of this process (code), with the code that has this SHA-256 hash (sha256:HASH, for a service), or not at all, so that any program under this account can do it (none).',
} as const;

/**
 * Chooses how this process confirms actions. A confirmation code is generated only if there is a terminal to display
 * it. It is displayed whenever a command asks for it.
 */
export function chooseConfirmation(
  setting: ConfirmationSetting,
  terminal: Pick<Terminal, 'isErrOnScreen' | 'err' | 'flashSecret'>,
): Confirmation {
  if (setting === 'none') return { kind: 'none' };
  if (setting !== 'code') return { kind: 'hash', sha256: setting.slice(HASH_PREFIX.length) };
  if (!canConfirm(setting, terminal)) return { kind: 'unseen' };
  const code = createCode();
  let shownAtMs = Number.NEGATIVE_INFINITY;
  const onMismatch = (): void => {
    if (performance.now() - shownAtMs < SHOW_EVERY_MS) return;
    shownAtMs = performance.now();
    (terminal.flashSecret ?? terminal.err)(
      `flyball: if you are asked for a confirmation code, it is ${code}\n`,
    );
  };
  return { kind: 'code', code, onMismatch };
}

/** Whether actions can be confirmed. False if the process would generate a code but has no terminal to display it. */
export function canConfirm(
  setting: ConfirmationSetting | undefined,
  terminal: Pick<Terminal, 'isErrOnScreen'>,
): boolean {
  return setting !== 'code' || terminal.isErrOnScreen();
}

/** The line that shows the code; '' if there is no code. */
export function describeCode(confirmation: Confirmation): string {
  return confirmation.kind === 'code'
    ? `flyball: to resume agents or allow more usage, use the code ${confirmation.code}\n`
    : '';
}
