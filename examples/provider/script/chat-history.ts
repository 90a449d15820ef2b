// Reads the messages of OpenAI's chat completions, and checks its rules for tool calls.

import { contentText, type Fields, fieldsOf, listOf, parseFields, stringOf } from '../fields.ts';
import { type History, repeated } from './history.ts';
import { call, type Entry, say } from './script.ts';

export function readChatHistory(body: Fields): History {
  const messages = listOf(body.messages);
  return {
    tools: listOf(body.tools).map(nameOf),
    forcedTool: nameOf(fieldsOf(body.tool_choice)) || undefined,
    entries: messages.flatMap(toEntries),
    problems: [
      ...messages.filter(({ role }) => role === 'assistant').flatMap((message) => [...checkAnswer(message)]),
      ...repeated(messages.flatMap(callIds)).map((id) => `id ${id} is used twice`),
      ...checkResults(messages),
    ],
  };
}

function nameOf(tool: Fields): string {
  return stringOf(fieldsOf(tool.function ?? tool.custom).name);
}

function callIds(message: Fields): readonly unknown[] {
  return listOf(message.tool_calls).map(({ id }) => id);
}

function toEntries(message: Fields): readonly Entry[] {
  const text = contentText(message.content);
  if (message.role === 'user') return [{ kind: 'user', text }];
  if (message.role === 'tool') return [{ kind: 'result', text }];
  if (message.role !== 'assistant') return [];
  const calls = listOf(message.tool_calls).map((made) =>
    call(
      nameOf(made),
      parseFields(stringOf(fieldsOf(made.function).arguments)) ?? stringOf(fieldsOf(made.custom).input),
    ),
  );
  return text === '' ? calls : [say(text), ...calls];
}

function* checkAnswer(message: Fields): Generator<string> {
  if (callIds(message).length > 0) return;
  if (Array.isArray(message.tool_calls)) yield 'tool_calls is an empty list';
  if (contentText(message.content) === '') yield 'a message has no content';
}

/** Tool results must immediately follow the message with the tool calls. */
function* checkResults(messages: readonly Fields[]): Generator<string> {
  const end: Fields = {};
  let open = new Set<unknown>();
  for (const message of [...messages, end]) {
    if (message.role !== 'tool') {
      for (const id of open) yield `call ${id} has no result`;
      open = new Set(callIds(message));
    } else if (!open.delete(message.tool_call_id)) {
      yield `result ${message.tool_call_id} has no call`;
    }
  }
}
