// Reads JSON of unknown shape. A value of an unexpected type counts as empty.

export type Fields = Readonly<Record<string, unknown>>;

export function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Parses a JSON object. Returns undefined for any other input. */
export function parseFields(json: Buffer | string): Fields | undefined {
  try {
    const value: unknown = JSON.parse(json.toString());
    return isFields(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

export function fieldsOf(value: unknown): Fields {
  return isFields(value) ? value : {};
}

export function listOf(value: unknown): readonly Fields[] {
  return Array.isArray(value) ? value.map(fieldsOf) : [];
}

export function stringOf(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

/** The text of content that is a string or a list of parts. */
export function contentText(content: unknown): string {
  if (typeof content === 'string') return content;
  return listOf(content)
    .map((part) => stringOf(part.text))
    .join('');
}

export function toCamelCase(name: string): string {
  return name.replaceAll(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

/**
 * Returns the fields of a Google API object in camelCase, since the API also accepts snake_case. Empty for non-objects.
 */
export function inCamelCase(value: unknown): Fields {
  return Object.fromEntries(Object.entries(fieldsOf(value)).map(([name, each]) => [toCamelCase(name), each]));
}
