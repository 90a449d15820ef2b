// The Gemini API accepts each field name in both camelCase and snake_case.

import type { JsonObject } from '../../../json/json.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';

export function toSnakeCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

/** Reads a field in either spelling. `name` is in camel case. */
export function fieldOf(object: JsonObject, name: string): unknown {
  return object[name] ?? object[toSnakeCase(name)];
}

/** The field name as this request spells it. */
export function nameIn(request: RequestDocument, name: string): string {
  return request.get(name) === undefined ? toSnakeCase(name) : name;
}
