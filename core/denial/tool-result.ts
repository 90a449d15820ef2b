// The text that a model receives in place of a denied tool call's result. It must override the advice that frameworks
// append, such as "Please fix your mistakes." or "Please try again.".

import type { Denial } from './denial.ts';
import { executedOf } from './deny-class.ts';
import { toCause, toMessage } from './message.ts';
import { announcedWait } from './retry-after.ts';

/**
 * Builds the text: a machine-readable first line, then the cause and the advice. It contains no caller-supplied text.
 */
export function toToolResultText(denial: Denial): string {
  const wait = announcedWait(denial);
  const isRate = denial.class === 'THROTTLED' || denial.class === 'DEFERRED';
  const label = isRate ? 'RATE_LIMITED' : denial.class;
  const executed = executedOf(denial);
  const facts = `reason=${denial.reason} executed=${executed ?? 'unknown'}`;
  const head = `[${label} ${wait === undefined ? '' : `wait_ms=${wait.ms} `}${facts}]\n`;
  // The model may quote this text to an end user.
  if (denial.message !== undefined)
    return `${head}${executed === false ? 'The tool was NOT run.' : 'The tool may have run.'} ${denial.message}`;
  if (wait === undefined) return head + toMessage(denial);
  return (
    `${head}The arguments are correct; do not change them. The tool was NOT run. ${toCause(denial)} ` +
    `Continue with other work, or finish without this tool. If you still need it, call it again unchanged after ${wait.seconds} seconds. ` +
    'If it is denied 3 times, stop and report the problem.'
  );
}
