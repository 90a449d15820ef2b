// Parses possibly malformed JSON.

/** Parses JSON, or returns undefined if it is invalid. Never throws. */
export function parseJsonText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
