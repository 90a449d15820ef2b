// JSON-RPC ids that are preserved only in a message's raw text.

/** Replaces the id 1 in a message, or in the cancellation that refers to it, with this raw text. */
export function withId(message: string, id: string): string {
  return message.replace(/("id"|"requestId"):1\b/, `$1:${id}`);
}

/** Ids that `JSON.parse` and `JSON.stringify` would change, and strings that a naive serializer would corrupt. */
export const ODD_IDS = ['9007199254740993', '1.0', '-0', '1E400', '"\\ud800\\n"', '""'];
