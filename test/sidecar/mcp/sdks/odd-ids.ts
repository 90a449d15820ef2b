// Ids that survive only in a message's raw text.

/** A message whose id, or the id that it cancels, is written as this text instead of 1. */
export function withId(message: string, id: string): string {
  return message.replace(/("id"|"requestId"):1\b/, `$1:${id}`);
}

/** Ids that `JSON.parse` and `JSON.stringify` would change, and strings that a careless writer would. */
export const ODD_IDS = ['9007199254740993', '1.0', '-0', '1E400', '"\\ud800\\n"', '""'];
