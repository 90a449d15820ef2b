// Reads what the user and the system wrote in a model request, in any API. It lists what counts instead of what does
// not, so that a new kind of tool result or attachment is never mistaken for the user's words.

import { hashString } from '../../../core/common/hash-string.ts';
import { type JsonObject, listOf, mapOf } from '../json/json.ts';
import type { RequestDocument } from './request-document.ts';
import { HISTORY_FIELDS, messageTextOf, toMessage } from './request-messages.ts';

/** The roles of system messages. */
export const SYSTEM_ROLES: readonly unknown[] = ['system', 'developer'];
/** The text parts of Gemini and Bedrock have no type. */
const TEXT_TYPES: readonly unknown[] = ['text', 'input_text', undefined];

/** The tags in which frameworks pass on the output of tools and subagents, or the content of files. */
const RELAY_TAG =
  /<((?:tool|function)[-_](?:response|result|output)s?|system-reminder|(?:task|subagent)[-_]notification|(?:bash|local-command)-std(?:out|err)|user_shell_command|returncode|file_content|user_instructions|EXTERNAL_UNTRUSTED_CONTENT)[\s>]/;

/** Matches a message that is a tool's output, or a model's summary of earlier ones. */
const RELAYED_MESSAGE =
  /^(?:Observation:|Call id:|For context:|exitcode:|--- Content from|\[[^\n]{1,512}\] Result:|Result of calling|This session is being continued|Another language model started|The conversation history before this point|<state_snapshot>)/i;

/** Matches the heading after which an agent inserts a repository's instruction files. */
const INSTRUCTION_FILE = /^(?:# AGENTS\.md instructions|--- Context from: |Instructions from: )/m;

/** Says where one kind of program puts the words of its user or its operator. */
export type PromptLayout = {
  /** Whether the program writes the system messages itself, from files and servers. */
  readonly isAgent: boolean;
  /** Returns the texts of a system message that count as the user's words. */
  systemTextsOf(message: JsonObject): string[];
  /** Returns what the user wrote in these parts of a user message. */
  userTextsOf(parts: readonly unknown[]): string[];
};

/** The layout of any program that is not a known agent. Text beside a tool's result is more of that tool's output. */
export const SERVICE: PromptLayout = {
  isAgent: false,
  systemTextsOf: (message) => textsIn(partsIn(message)).map(beforeInstructionFiles),
  userTextsOf: (parts) => (parts.some(isToolResult) ? [] : ownTextsOf(textsIn(parts))),
};

/** Returns the texts of a message that count as the user's words. */
export function promptTextsOf(message: JsonObject, layout: PromptLayout): string[] {
  if (SYSTEM_ROLES.includes(message.role)) return layout.systemTextsOf(message);
  return isOfUser(message) ? layout.userTextsOf(partsIn(message)) : [];
}

/** Removes what any program marks as a tool's output or as an instruction file. */
export function ownTextsOf(texts: readonly string[]): string[] {
  return withoutRelayed(texts).map(beforeInstructionFiles);
}

/** The end of such a file is not trusted, because the file can imitate it. */
function beforeInstructionFiles(text: string): string {
  return text.slice(0, INSTRUCTION_FILE.exec(text)?.index);
}

/** Returns a hash of the position and text of the user's newest message, or undefined if the request has none. */
export function hashLastUserMessage(request: RequestDocument): number | undefined {
  const history = HISTORY_FIELDS.flatMap((field) => request.get(field) ?? []);
  for (let at = history.length - 1; at >= 0; at -= 1) {
    const message = toMessage(history[at]);
    const texts = isOfUser(message) ? withoutRelayed(textsIn(partsIn(message))) : [];
    // The text after a relayed part starts with the rest of its closing tag.
    const text = texts.map((each) => each.replace(/^\/[\w-]+>/, '').trim()).join('');
    if (text !== '') return hashString(`${at} ${text}`);
  }
  return undefined;
}

/** Gemini's role is optional. Its CLI sends the text of a tool's result in parts beside the `functionResponse`. */
function isOfUser({ role, parts }: JsonObject): boolean {
  if (parts === undefined) return role === 'user';
  return (role ?? 'user') === 'user' && !listOf(parts).some(isToolResult);
}

/** Whether a part of a message is the result of a tool call. */
export function isToolResult(part: unknown): boolean {
  const { type, toolResult, functionResponse, function_response } = mapOf(part);
  return type === 'tool_result' || Boolean(toolResult ?? functionResponse ?? function_response);
}

function partsIn(message: JsonObject): readonly unknown[] {
  return partsOf(message.content ?? message.parts);
}

/** Returns the parts of some content, which may be a list, one part or a string. */
export function partsOf(content: unknown): readonly unknown[] {
  return [mapOf(content).parts ?? content].flat();
}

/** Returns the text of each part that is plain text. */
export function textsIn(parts: readonly unknown[]): string[] {
  return parts.flatMap((part) => {
    const { type, text } = mapOf(part);
    return messageTextOf(part) ?? (TEXT_TYPES.includes(type) ? messageTextOf(text) : undefined) ?? [];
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
