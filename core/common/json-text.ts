// Parses JSON text that may be damaged.

/** The value of a JSON text; undefined if the text is not JSON. Never throws. */
export function parseJsonText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
