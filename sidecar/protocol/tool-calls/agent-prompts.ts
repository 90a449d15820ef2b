// Finds what the user typed in the messages of a coding agent. Such an agent also sends files, skills and the output of
// hooks as user messages. Each layout says where the typed text stands, and everything else counts as added.

import { type JsonObject, listOf, mapOf } from '../json/json.ts';
import { isToolResult, ownTextsOf, type PromptLayout, partsOf, SERVICE, textsIn } from './prompt-texts.ts';

/** Agents wrap what they add. Unlike those of HTML, their tags have compound names, or else start the text. */
const WRAPPER = /^\s*<\/?([a-z][\w-]*)[\s>]|(?<=\n)<([a-z]+[-_][\w-]+|file(?= name=))[\s>]/i;

/** The additions that have neither a wrapper nor a place of their own. Each fills one text. */
const UNWRAPPED =
  /^\s*(?:This session is being continued|Caveat: The messages below|Stop hook feedback:|Base directory for this skill|I ran the following shell command:|Here is (?:the|a summary of changes in the) user's editor context|The following is a summary of a branch)/;

/** The first text without a wrapper is the prompt. Mentioned files and other attachments follow it. */
const AGENT: PromptLayout = {
  isAgent: true,
  systemTextsOf: () => [],
  userTextsOf: (parts) =>
    parts.some(isToolResult)
      ? []
      : ownTextsOf(textsIn(parts).map(afterEditorContext).flatMap(outsideWrappers).slice(0, 1)),
};

/** Claude Code's record of a slash command, or of a shell command, as the user typed it. */
const COMMAND = /^<(?:command-message|command-name|bash-input)>.*<\/(?:command-\w+|bash-input)>/s;
const INTERRUPTION = /^\[Request interrupted by user(?: for tool use)?\]\s*$/;

/** Claude Code merges consecutive messages, so one message may have several prompts. */
const CLAUDE_CODE: PromptLayout = {
  ...AGENT,
  userTextsOf(parts) {
    const texts = textsIn(parts.some(isToolResult) ? afterInterruption(parts) : parts);
    // A command that starts with this tag is followed by the content of its file.
    const commandAt = texts.findIndex((text) => text.startsWith('<command-message>'));
    return texts
      .slice(0, commandAt < 0 ? undefined : commandAt + 1)
      .flatMap((text) => COMMAND.exec(text) ?? ownTextsOf(outsideWrappers(text)));
  },
};

/** A service on the Claude Agent SDK has a system prompt of its own, unless it selects that of Claude Code. */
const CLAUDE_AGENT_SDK: PromptLayout = {
  ...CLAUDE_CODE,
  systemTextsOf: (message) =>
    message.isField === true
      ? SERVICE.systemTextsOf(message).filter((text) => !/^\s*You are an interactive /.test(text))
      : [],
};

/** What OpenClaw puts around a message, in the order in which it is removed. */
const OPENCLAW_CONTEXT = [
  /^\[\w{3} \d{4}-\d\d-\d\d [^\]\n]{1,32}\]/gm,
  /^Context: ⟦openclaw:ctx⟧$.*/ms,
  /^<<<(?:.*>>>|.*)/ms,
  // A block of context is JSON in a fence, or else ends at an empty line.
  /(?<![^\n])[^\n]*⟦openclaw:ctx⟧\n(?:```json.*?\n```$|```json.*|.*?\n\n|.*)/gms,
  /^(?:System(?: \(untrusted\))?:|\[media attached|\[Replying to).*/gm,
  /^\[(?:Recent chat|Chat) messages .*\[Current message - respond to this\]/s,
  // Any other label marks a message of a subagent or another session. That of a channel or a job has a number.
  /^\[(?!Queued (?:user|messages))[A-Z][a-z]+[ -][A-Za-z -]+\].*/s,
];

const OPENCLAW: PromptLayout = {
  ...AGENT,
  userTextsOf(parts) {
    const withoutContext = (text: string): string =>
      OPENCLAW_CONTEXT.reduce((rest, added) => rest.replace(added, '').trimStart(), text);
    return parts.some(isToolResult) ? [] : AGENT.userTextsOf(textsIn(parts).map(withoutContext));
  },
};

/** A model wrote the prompts of a subagent. */
const SUBAGENT: PromptLayout = { ...AGENT, userTextsOf: () => [] };
const SUBAGENT_OF_SERVICE: PromptLayout = { ...SERVICE, userTextsOf: () => [] };

/** What is known about the program that sent a request. `client` is the command of a known agent. */
export type Sender = {
  readonly client: string | undefined;
  readonly userAgent: string | undefined;
  readonly isSubagent: boolean;
  readonly offeredTools: readonly string[];
};

/** Returns the layout of a program's requests. The same sender always gets the same object. */
export function layoutOf({ client, userAgent = '', isSubagent, offeredTools }: Sender): PromptLayout {
  // Gemini CLI does not identify its subagents, but gives only them this tool.
  if (userAgent.startsWith('GeminiCLI')) return offeredTools.includes('complete_task') ? SUBAGENT : AGENT;
  if (client === undefined) return isSubagent ? SUBAGENT_OF_SERVICE : SERVICE;
  if (isSubagent) return SUBAGENT;
  if (client === 'claude') return /\bsdk-(?:ts|py)/.test(userAgent) ? CLAUDE_AGENT_SDK : CLAUDE_CODE;
  return client === 'openclaw' ? OPENCLAW : AGENT;
}

/** Whether the message before this one is a model's summary. Gemini CLI marks it only by this scripted response. */
export function followsSummary({ role, parts }: JsonObject): boolean {
  return role === 'model' && mapOf(listOf(parts)[0]).text === 'Got it. Thanks for the additional context!';
}

/** Codex puts an editor's selection and open files before the prompt. */
function afterEditorContext(text: string): string {
  if (!/^\s*# (?:Context from my IDE setup|Files mentioned by the user):/.test(text)) return text;
  const at = text.lastIndexOf('\n## My request for Codex:');
  return at < 0 ? '' : text.slice(at);
}

/** Returns one text, or none if all was added. Wrapped text can imitate a closing tag, so only the last one counts. */
function outsideWrappers(text: string): string[] {
  if (UNWRAPPED.test(text)) return [];
  const opening = WRAPPER.exec(text);
  const outside =
    opening === null ? text : `${text.slice(0, opening.index)}\n${afterWrappers(text, opening)}`;
  return outside.trim() === '' ? [] : [outside];
}

function afterWrappers(text: string, opening: RegExpExecArray): string {
  if (!text.includes(`</${opening[1] ?? opening[2]}>`, opening.index)) return '';
  const after = text.slice(text.lastIndexOf('</')).replace(/^[^>]*>?/, '');
  return WRAPPER.test(after) ? '' : after;
}

/** Beside tool results stand skills and attachments, unless the user has interrupted the turn to type something. */
function afterInterruption(parts: readonly unknown[]): readonly unknown[] {
  const launchesSkill = ({ content }: JsonObject): boolean =>
    textsIn(partsOf(content)).some((text) => text.startsWith('Launching skill'));
  const at = parts.findIndex((part) => textsIn([part]).some((text) => INTERRUPTION.test(text)));
  return at < 0 || parts.map(mapOf).some(launchesSkill) ? [] : parts.slice(at + 1);
}
