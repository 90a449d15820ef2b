// Reads the contents of the Gemini API, and checks its rules for function calls and thought signatures.

import { type Fields, fieldsOf, inCamelCase, isFields, listOf, stringOf } from '../fields.ts';
import { type History, mergeTurns, type Origins, type Turn } from './history.ts';
import { call, type Entry, think } from './script.ts';

/** The signatures that Google documents for calls that its model did not generate. */
const DUMMY_SIGNATURES = ['skip_thought_signature_validator', 'context_engineering_is_the_way_to_go'];

export function readGeminiHistory(body: Fields, origins: Origins): History {
  const turns = mergeTurns(
    listOf(body.contents).map(({ role = 'user', parts }) => ({
      role,
      parts: listOf(parts).map(inCamelCase),
    })),
  );
  const { mode, allowedFunctionNames: names } = fieldsOf(fieldsOf(body.toolConfig).functionCallingConfig);
  return {
    tools: listOf(body.tools).flatMap((tool) =>
      listOf(inCamelCase(tool).functionDeclarations).map(({ name }) => stringOf(name)),
    ),
    forcedTool: mode === 'ANY' && Array.isArray(names) ? stringOf(names[0]) : undefined,
    entries: turns.flatMap(({ role, parts }) => parts.map((part) => toEntry(role, part))),
    problems: [...checkResults(turns), ...turns.flatMap((turn) => [...checkSignature(turn, origins)])],
  };
}

function toEntry(role: unknown, { functionCall, functionResponse, thought, text }: Fields): Entry {
  if (isFields(functionCall)) return call(stringOf(functionCall.name), fieldsOf(functionCall.args));
  if (isFields(functionResponse)) return { kind: 'result', text: JSON.stringify(functionResponse.response) };
  if (thought === true) return think(stringOf(text));
  return { kind: role === 'model' ? 'text' : 'user', text: stringOf(text) };
}

/** Checks the function results. Calls have no id, so results are matched to calls by order. */
function* checkResults(turns: readonly Turn[]): Generator<string> {
  for (let at = 0; at <= turns.length; at += 1) {
    const calls = namesIn(turns[at - 1], 'functionCall');
    const results = namesIn(turns[at], 'functionResponse');
    if (calls !== results) yield `the calls [${calls}] are followed by the results [${results}]`;
  }
}

function namesIn(turn: Turn | undefined, field: string): string {
  return (turn?.parts ?? []).flatMap((part) => fieldsOf(part[field]).name ?? []).join(', ');
}

/**
 * The first call of a turn carries the signature for all its calls. Google checks only the latest turns; the mock
 * checks every turn.
 */
function* checkSignature({ parts }: Turn, origins: Origins): Generator<string> {
  const first = parts.find(({ functionCall }) => isFields(functionCall));
  if (first === undefined) return;
  const { name } = fieldsOf(first.functionCall);
  const signature = stringOf(first.thoughtSignature);
  const decoded = Buffer.from(signature, 'base64').toString();
  if (DUMMY_SIGNATURES.includes(signature) || DUMMY_SIGNATURES.includes(decoded)) return;
  const signed = origins.get(signature)?.output;
  if (signature === '') yield `call ${name} lacks its signature`;
  else if (signed?.kind !== 'call' || signed.name !== name) yield `call ${name} has an invalid signature`;
}
