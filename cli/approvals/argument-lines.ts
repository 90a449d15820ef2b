// Breaks the arguments of a tool call into lines. It only inserts line breaks, so the person sees every character.

import { isCut } from '../../core/approvals/shown-call.ts';

const STILL_CUT = 'this is not the whole call: an approval also covers the parts marked [CUT]';

/** Shorter arguments stay on one line. */
const ONE_LINE = 76;

/** More lines could push the name of the tool, and its first arguments, off the screen. */
const MAX_BREAKS = 12;

/** An escape sequence, or the comma before the name of an argument. */
const BREAKS = /\\.|,(?="[\w-]+":)/g;

/** Starts a line with each argument, and after each newline in a string. `shown` is a result of `showCall`. */
export function toArgumentLines(shown: string, maxBreaks = MAX_BREAKS): string[] {
  if (shown.length <= ONE_LINE) return shown === '' ? [] : [shown];
  let breaks = 0;
  const addBreak = (found: string): string => {
    if ((found !== ',' && found !== '\\n') || ++breaks > maxBreaks) return found;
    return found === ',' ? ',\n ' : '\\n\n   ';
  };
  return shown.replace(BREAKS, addBreak).split('\n');
}

/** Like `toArgumentLines`, for a call that the person has asked to see whole. */
export function toWholeCallLines(wholeCall: string): string[] {
  const lines = toArgumentLines(wholeCall, Number.POSITIVE_INFINITY);
  // A terminal shows only the end of a long call.
  return isCut(wholeCall) ? [...lines, STILL_CUT] : lines;
}
