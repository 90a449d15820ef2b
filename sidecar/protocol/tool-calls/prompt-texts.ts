// Reads what the user and the system wrote in a model request, in any API. It lists what counts instead of what does
// not, so that a new kind of tool result or attachment is never mistaken for the user's words.

import { hashString } from '../../../core/common/hash-string.ts';
import { type JsonObject, listOf, mapOf } from '../json/json.ts';
import type { RequestDocument } from './request-document.ts';

const SYSTEM_FIELDS = ['system', 'instructions', 'systemInstruction', 'system_instruction'];
const HISTORY_FIELDS = ['messages', 'input', 'contents', 'prompt'];
/** The roles of system messages. */
export const SYSTEM_ROLES: readonly unknown[] = ['system', 'developer'];
/** The text parts of Gemini and Bedrock have no type. */
const TEXT_TYPES: readonly unknown[] = ['text', 'input_text', undefined];

/** The tags in which agents pass on the output of tools and subagents, or the content of files. */
const RELAY_TAG =
  /<((?:tool|function)[-_](?:response|result|output)s?|system-reminder|(?:task|subagent)[-_]notification|(?:bash|local-command)-std(?:out|err)|user_shell_command|returncode|file_content|user_instructions|EXTERNAL_UNTRUSTED_CONTENT)[\s>]/;

/** Matches a message that is a tool's output, or a model's summary of earlier ones. */
const RELAYED_MESSAGE =
  /^(?:Observation:|Call id:|For context:|exitcode:|--- Content from|\[[^\n]{1,512}\] Result:|Result of calling|This session is being continued|Another language model started|The conversation history before this point|<state_snapshot>)/i;

/** Matches the heading after which an agent inserts a repository's instruction files. */
const INSTRUCTION_FILE = /^(?:# AGENTS\.md instructions|--- Context from: |Instructions from: )/m;

/**
 * Yields the texts of the system prompt, and then those of the messages, newest first. The user messages of a subagent
 * are omitted, because a model wrote them.
 */
export function* promptTextsOf(request: RequestDocument, isSubagent: boolean): Generator<string> {
  for (const field of SYSTEM_FIELDS) yield* textsIn(request.get(field)).map(beforeInstructionFiles);
  for (const message of historyOf(request))
    if (SYSTEM_ROLES.includes(message.role) || (!isSubagent && isOfUser(message))) yield* ownTextsOf(message);
}

/** Yields the texts that the user wrote, newest first. */
export function* userTextsOf(request: RequestDocument): Generator<string> {
  for (const message of historyOf(request)) if (isOfUser(message)) yield* ownTextsOf(message);
}

/** Returns the messages and other items of the conversation, newest first. */
export function historyOf(request: RequestDocument): JsonObject[] {
  return HISTORY_FIELDS.flatMap((field) => request.get(field) ?? [])
    .map((item) => (typeof item === 'string' ? { role: 'user', content: item } : mapOf(item)))
    .reverse();
}

function ownTextsOf(message: JsonObject): string[] {
  return withoutRelayed(textsIn(message.content ?? message.parts)).map(beforeInstructionFiles);
}

/** The end of such a file is not trusted, because the file can imitate it. */
function beforeInstructionFiles(text: string): string {
  return text.slice(0, INSTRUCTION_FILE.exec(text)?.index);
}

/** Returns a hash of the position and text of the user's newest message, or undefined if the request has none. */
export function hashLastUserMessage(request: RequestDocument): number | undefined {
  const history = HISTORY_FIELDS.flatMap((field) => request.get(field) ?? []);
  for (let at = history.length - 1; at >= 0; at -= 1) {
    const item = history[at];
    const message = typeof item === 'string' ? { role: 'user', content: item } : mapOf(item);
    const texts = isOfUser(message) ? withoutRelayed(textsIn(message.content ?? message.parts)) : [];
    // The text after a relayed part starts with the rest of its closing tag.
    const text = texts.map((each) => each.replace(/^\/[\w-]+>/, '').trim()).join('');
    if (text !== '') return hashString(`${at} ${text}`);
  }
  return undefined;
}

/** Gemini's role is optional. Its CLI sends the text of a tool's result in parts beside the `functionResponse`. */
function isOfUser({ role, parts }: JsonObject): boolean {
  if (parts === undefined) return role === 'user';
  const hasResult = listOf(parts)
    .map(mapOf)
    .some((part) => part.functionResponse ?? part.function_response);
  return (role ?? 'user') === 'user' && !hasResult;
}

function textsIn(content: unknown): string[] {
  return [mapOf(content).parts ?? content].flat().flatMap((part) => {
    const { type, text } = typeof part === 'string' ? { type: 'text', text: part } : mapOf(part);
    return typeof text === 'string' && TEXT_TYPES.includes(type) ? [text] : [];
  });
}

function withoutRelayed(texts: readonly string[]): string[] {
  // A heading such as `[read_file] Result:` may be a part of its own, before the output.
  const end = texts.findIndex((text) => RELAYED_MESSAGE.test(text.trimStart()));
  return texts.slice(0, end < 0 ? undefined : end).flatMap(outsideTags);
}

/** Relayed text can contain a closing tag of its own, so only the last one counts, and only if no other tag is there. */
function outsideTags(text: string): string[] {
  const opening = RELAY_TAG.exec(text);
  if (opening === null) return [text];
  const before = text.slice(0, opening.index);
  const closing = text.lastIndexOf(`</${opening[1]}>`);
  const after = text.slice(closing + 1);
  return closing < opening.index || /<\/\w/.test(after) || RELAY_TAG.test(after) ? [before] : [before, after];
}
