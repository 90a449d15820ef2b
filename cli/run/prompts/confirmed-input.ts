// Reads a line that only the person at the terminal can have typed.

import { setTimeout as delay } from 'node:timers/promises';
import { createCode, isConfirmed } from '../../../lib/admin/confirmation.ts';
import type { Prompt } from './suspension.ts';

/**
 * The agent may be able to suspend itself and to type into its terminal, so the person copies a code from the screen.
 * Each question has a new one, which is useless to a process that reads what the person types. It has 25 bits, and a
 * wrong one causes a delay, so guessing it takes months.
 */
const CODE_LENGTH = 5;
const WRONG_CODE_DELAY_MS = 500;

type InputRequest = {
  /** The last word of a valid line. Undefined under `--confirmation none`. */
  readonly code: string | undefined;
  /** The message for a line without that code. */
  readonly mismatch: string;
  /** Acts on the text before the code. Returns why it could not, or undefined on success. */
  apply(text: string): string | undefined | Promise<string | undefined>;
};

/** Generates the code for one question. */
export function createPromptCode(): string {
  return createCode().slice(0, CODE_LENGTH);
}

/** Reads lines until one has been applied. Resolves to false if the person skips the question or leaves. */
export async function askConfirmed(
  { say, ask }: Prompt,
  { code, mismatch, apply }: InputRequest,
): Promise<boolean> {
  // A suspended agent tells the person to run `fg`.
  for (let line = (await ask()).trim(); line !== '' && line !== 'fg'; line = (await ask()).trim()) {
    const words = line.split(/\s+/);
    const hasCode = code === undefined || isConfirmed({ kind: 'code', code }, words.pop() ?? '');
    const problem = await (hasCode ? apply(words.join(' ')) : delay(WRONG_CODE_DELAY_MS, mismatch));
    if (problem === undefined) return true;
    say(`  ${problem}`);
  }
  return false;
}
