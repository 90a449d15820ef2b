// The Gemini API takes the name of each field in two spellings.

import type { Json } from '../../../json/json.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';

export function toSnakeCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

/** `name` is in camel case. */
export function fieldOf(object: Json, name: string): unknown {
  return object[name] ?? object[toSnakeCase(name)];
}

/** As this request spells it. */
export function nameIn(request: RequestDocument, name: string): string {
  return request.get(name) === undefined ? toSnakeCase(name) : name;
}
