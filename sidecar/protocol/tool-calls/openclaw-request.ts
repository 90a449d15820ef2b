// Recognizes a model call of OpenClaw. Its headers are those of a library, so only its instructions tell.

import { lastTextAt } from '../json/text-search.ts';

export type OpenClawCall = {
  /** The id of its conversation; undefined if the request does not repeat the system prompt. */
  readonly session: string | undefined;
  /** Its tool `exec` runs JavaScript that calls the other tools, instead of a shell command. */
  readonly isInCodeMode: boolean;
};

/** The requests of other libraries are not searched. */
const LIBRARIES = /^(?:undici$|node$|openclaw|(?:OpenAI|AzureOpenAI|Anthropic)\/JS|aws-sdk-js)/i;

/** A part of the line `Runtime: agent=NAME | session=KEY | sessionId=ID | host=...`, which ends the system prompt. */
const SESSION_FIELD = ' | session=';
/** A scheduled job has a key and no id. */
const SESSION = /^ \| session=([^|"]+?)(?: \| sessionId=([^|"]+?))? \| /;
const MAX_LINE_BYTES = 1_024;

/** Inside a string the quotes would be escaped, so no text can pose as this definition of a tool. */
const CODE_MODE = '"name":"exec","description":"Run JavaScript in OpenClaw code mode';

/**
 * Undefined for a call of another client. Results of tools and later messages are not searched, so text that the agent
 * reads on its way cannot change the result. For `itemBounds`, see `RequestFacts`.
 */
export function readOpenClawCall(
  userAgent: string | undefined,
  { body, itemBounds = [] }: { readonly body: Buffer | undefined; readonly itemBounds?: readonly number[] },
): OpenClawCall | undefined {
  if (body === undefined || itemBounds.length === 0 || !LIBRARIES.test(userAgent ?? '')) return undefined;
  const outside = [
    { start: 0, end: itemBounds[0] ?? 0 },
    { start: itemBounds.at(-1) ?? 0, end: body.length },
  ];
  // Some APIs have the system prompt as the first item. In chat completions the line is moved to the second.
  const firstItems = [0, 2].map((at) => ({ start: itemBounds[at] ?? 0, end: itemBounds[at + 1] ?? 0 }));
  const session = [...outside, ...firstItems].map((part) => sessionIn(body, part)).find(Boolean);
  const isInCodeMode = outside.some(({ start, end }) => lastTextAt(body, CODE_MODE, start, end) >= 0);
  return session !== undefined || isInCodeMode ? { session, isInCodeMode } : undefined;
}

function sessionIn(body: Buffer, { start, end }: { start: number; end: number }): string | undefined {
  const at = lastTextAt(body, SESSION_FIELD, start, end);
  if (at < 0) return undefined;
  const before = body.toString('utf8', Math.max(start, at - MAX_LINE_BYTES), at);
  if (!/Runtime: (?:name=[^|]* \| )?agent=[^|]*$/.test(before)) return undefined;
  const [, key, id = key] = SESSION.exec(body.toString('utf8', at, Math.min(end, at + MAX_LINE_BYTES))) ?? [];
  return id;
}
