// Reads the messages of Anthropic's API, and checks its rules for tool use and thinking.

import { toContentBlock } from '../anthropic-wire.ts';
import { contentText, type Fields, fieldsOf, isFields, listOf, stringOf } from '../fields.ts';
import { textOf } from '../output.ts';
import { type History, mergeTurns, missing, type Origins, repeated, type Turn } from './history.ts';
import { call, type Entry, think } from './script.ts';

export function readAnthropicHistory(body: Fields, origins: Origins): History {
  const messages = listOf(body.messages)
    .filter(({ role }) => role !== 'system')
    .map(({ role, content }) => ({
      role,
      parts: typeof content === 'string' ? [{ type: 'text', text: content }] : listOf(content),
    }));
  const turns = mergeTurns(messages);
  const latest = turns.findLast(({ role }) => role === 'assistant')?.parts ?? [];
  const isThinking = (fieldsOf(body.thinking).type ?? 'disabled') !== 'disabled';
  return {
    tools: listOf(body.tools).map(({ name }) => stringOf(name)),
    forcedTool: stringOf(fieldsOf(body.tool_choice).name) || undefined,
    entries: turns.flatMap(({ role, parts }) => parts.map((block) => toEntry(role, block))),
    problems: [
      ...messages.filter(({ parts }) => parts.length === 0).map(() => 'a message has no content'),
      ...turns.flatMap(({ parts }) => parts.flatMap((block) => [...checkBlock(block, origins)])),
      ...checkResults(turns),
      ...checkThinkingUnchanged(latest, origins),
      ...(isThinking ? checkThinkingKept(latest, origins) : []),
    ],
  };
}

function toEntry(role: unknown, block: Fields): Entry {
  if (block.type === 'tool_use') return call(stringOf(block.name), fieldsOf(block.input));
  if (block.type === 'tool_result') return { kind: 'result', text: contentText(block.content) };
  if (block.type === 'thinking') return think(stringOf(block.thinking));
  return { kind: role === 'user' ? 'user' : 'text', text: stringOf(block.text) };
}

function* checkBlock(block: Fields, origins: Origins): Generator<string> {
  if (block.type === 'text' && stringOf(block.text).trim() === '') yield 'a text block is blank';
  if (block.type === 'tool_use' && !isFields(block.input)) yield `tool_use ${block.id} has no input object`;
  if (block.type !== 'thinking') return;
  const origin = origins.get(block.signature);
  if (origin === undefined || textOf(origin.output) !== block.thinking)
    yield 'a thinking block has an invalid signature';
}

function* checkResults(turns: readonly Turn[]): Generator<string> {
  const calls = turns.map(({ parts }) => ofType(parts, 'tool_use').map(({ id }) => id));
  const results = turns.map(({ parts }) => ofType(parts, 'tool_result').map((block) => block.tool_use_id));
  for (const id of [...repeated(calls.flat()), ...repeated(results.flat())]) yield `id ${id} is used twice`;
  for (const [at, { parts }] of turns.entries()) {
    const answered = results[at] ?? [];
    yield* missing(calls[at] ?? [], results[at + 1] ?? []).map((id) => `call ${id} has no result`);
    yield* missing(answered, calls[at - 1] ?? []).map((id) => `result ${id} has no call`);
    if (parts.slice(0, answered.length).some(({ type }) => type !== 'tool_result'))
      yield 'a tool_result follows other content';
  }
}

/** From its first thinking block to its last, the latest message must match a generated response exactly. */
function* checkThinkingUnchanged(latest: readonly Fields[], origins: Origins): Generator<string> {
  const answer = origins.get(ofType(latest, 'thinking')[0]?.signature)?.answer;
  if (answer !== undefined && thinkingSpan(latest) !== thinkingSpan(answer.map(toContentBlock)))
    yield 'the thinking of the latest assistant message was modified';
}

function thinkingSpan(blocks: readonly Fields[]): string {
  const types = blocks.map(({ type }) => type);
  return blocks
    .slice(types.indexOf('thinking'), types.lastIndexOf('thinking') + 1)
    .map(({ id, signature, text }) => id ?? signature ?? stringOf(text).trim())
    .join('\n');
}

function* checkThinkingKept(latest: readonly Fields[], origins: Origins): Generator<string> {
  for (const { id } of ofType(latest, 'tool_use')) {
    const answer = [...origins.values()].find(({ output }) => toContentBlock(output).id === id)?.answer ?? [];
    const isKept = latest.some(({ signature }) => origins.get(signature)?.answer === answer);
    if (!isKept && answer.some(({ kind }) => kind === 'thinking')) yield `call ${id} lacks its thinking`;
  }
}

function ofType(blocks: readonly Fields[], type: string): readonly Fields[] {
  return blocks.filter((block) => block.type === type);
}
