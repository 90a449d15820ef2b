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
  // A tool is defined by an object, whereas a list of names is an ordinary argument.
  const hasTools = TOOL_FIELDS.some((field) => [body[field]].flat().some(isMap));
  return hasTools && INPUT_FIELDS.some((field) => body[field] !== undefined);
}
