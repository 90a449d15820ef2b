// Recognizes a model call that offers tools, at a server that is not known to serve models.

import { isMap, type JsonObject } from '../json/json.ts';

/** The fields in which model APIs take their input, and those in which they offer tools. */
const INPUT_FIELDS = ['messages', 'input', 'contents', 'prompt'];
const TOOL_FIELDS = ['tools', 'functions', 'toolConfig', 'mcp_servers', 'web_search_options'];

/** Matches the paths of the model APIs that have tools, whatever prefix a proxy gives them. */
export const TOOL_API_PATH =
  /(?:\/(?:chat\/completions|v1\/messages|responses|interactions|converse(?:-stream)?|api\/chat)|generateContent|rawPredict)\/*$/i;

/** Whether a request body has both the input of a model and tools for it. */
export function offersToolsToModel(body: JsonObject): boolean {
  const has = (field: string): boolean => {
    const value = body[field];
    return typeof value === 'string' || Array.isArray(value) ? value.length > 0 : isMap(value);
  };
  return TOOL_FIELDS.some(has) && INPUT_FIELDS.some(has);
}
