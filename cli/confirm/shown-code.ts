// The confirmation code at the start of `run` and `serve`.

import { oneOf } from '../../lib/runtime/setting-parsers.ts';
import { type Confirmation, createCode } from '../../sidecar/identity/confirmation.ts';
import type { Terminal } from '../command/command.ts';

export const CONFIRMATION = {
  flag: '--confirmation',
  env: 'FLYBALL_CONFIRMATION',
  parser: oneOf(['code', 'none']),
  default: 'code',
  doc: 'Who may lift a stop or allow more: a person who types the code that the terminal shows at the start (code), or any program on this machine (none).',
} as const;

export type ConfirmationSetting = 'code' | 'none';

/** The confirmation that this process will require. A code is created only if a terminal can show it. */
export function chooseConfirmation(setting: ConfirmationSetting, terminal: Terminal): Confirmation {
  if (setting === 'none') return { kind: 'none' };
  return terminal.isErrOnScreen() ? { kind: 'code', code: createCode() } : { kind: 'unseen' };
}

/** The line that shows the code; '' if there is no code. */
export function describeCode(confirmation: Confirmation): string {
  return confirmation.kind === 'code'
    ? `flyball: to resume or allow more you will need the code ${confirmation.code}\n`
    : '';
}
