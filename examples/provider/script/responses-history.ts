// Reads the input of OpenAI's Responses API, and checks its rules for tool calls, reasoning and stored items.

import { contentText, type Fields, fieldsOf, listOf, parseFields, stringOf } from '../fields.ts';
import type { Generation } from '../generation.ts';
import { toOutputItem, toResponseId } from '../responses-wire.ts';
import { type History, missing, repeated } from './history.ts';
import { call, type Entry, say, think } from './script.ts';

const CALL_TYPES = ['function_call', 'custom_tool_call'];
const MAX_ID_LENGTH = 64;
const ID_PREFIXES: ReadonlyMap<unknown, string> = new Map([
  ['message', 'msg'],
  ['reasoning', 'rs'],
  ['function_call', 'fc'],
  ['custom_tool_call', 'ctc'],
]);

/** A model-generated item, with its adjacent items. */
type Generated = {
  readonly item: Fields;
  readonly before: Fields | undefined;
  readonly after: Fields | undefined;
  readonly isStored: boolean;
};

/** Stores conversations, so that a request can refer to them. Only the Responses API does this. */
export class ResponsesHistories {
  /** Input and output of each stored response, by its id. */
  readonly #responses = new Map<unknown, readonly Fields[]>();
  readonly #generated = new Map<unknown, Generated>();

  read(body: Fields): History {
    const items = this.#resolve(body);
    const previous = stringOf(body.previous_response_id);
    return {
      tools: [body, ...items.filter(({ type }) => type === 'additional_tools')].flatMap(({ tools }) =>
        listOf(tools).flatMap(namesOf),
      ),
      forcedTool: stringOf(fieldsOf(body.tool_choice).name) || undefined,
      entries: items.flatMap(toEntries),
      problems: [
        ...(previous === '' || this.#responses.has(previous) ? [] : [`response ${previous} was not found`]),
        ...checkIds(items),
        ...CALL_TYPES.flatMap((type) => [...checkResults(items, type)]),
        ...this.#checkReasoning(items),
      ],
    };
  }

  /** Records the response to a request. With `store: false`, later requests cannot refer to it. */
  add(body: Fields, { number, outputs }: Generation): void {
    const isStored = body.store !== false;
    const items = outputs.map((output) => toOutputItem(output, 'completed'));
    // A WebSocket remembers its latest response, stored or not.
    if (isStored || body.type === 'response.create')
      this.#responses.set(toResponseId(number), [...this.#resolve(body), ...items]);
    for (const [at, item] of items.entries())
      this.#generated.set(item.id, { item, before: items[at - 1], after: items[at + 1], isStored });
  }

  /** Returns the whole conversation. An unknown reference is left unresolved. */
  #resolve({ input, previous_response_id: previous }: Fields): readonly Fields[] {
    const given: readonly Fields[] =
      typeof input === 'string' ? [{ role: 'user', content: input }] : listOf(input);
    const items = given.map((item) => {
      const known = item.type === 'item_reference' ? this.#generated.get(item.id) : undefined;
      return known?.isStored ? known.item : { type: 'message', ...item };
    });
    return [...(this.#responses.get(previous) ?? []), ...items];
  }

  /**
   * A reasoning item and the item after it must be sent together or not at all. The rule does not apply to items
   * without ids.
   */
  *#checkReasoning(items: readonly Fields[]): Generator<string> {
    for (const [at, item] of items.entries()) {
      const known = this.#generated.get(item.id);
      if (known?.before?.type === 'reasoning' && !items.some(({ id }) => id === known.before?.id))
        yield `item ${item.id} lacks its reasoning`;
      if (item.type === 'reasoning' && stringOf(item.id) !== '')
        yield* checkReasoningItem(item, known, items[at + 1]);
    }
  }
}

function* checkReasoningItem(
  item: Fields,
  known: Generated | undefined,
  next: Fields = {},
): Generator<string> {
  const encrypted = stringOf(item.encrypted_content);
  if (encrypted === '' && !known?.isStored) yield `item ${item.id} was not found`;
  if (encrypted !== '' && encrypted !== known?.item.encrypted_content)
    yield `reasoning ${item.id} has invalid encrypted content`;
  if ((next.call_id ?? next.id) !== (known?.after?.call_id ?? known?.after?.id))
    yield `reasoning ${item.id} lacks the item that followed it`;
}

function* checkIds(items: readonly Fields[]): Generator<string> {
  const named = items.map(({ type, id }) => ({ type, id: stringOf(id) })).filter(({ id }) => id !== '');
  yield* repeated(named.map(({ id }) => id)).map((id) => `id ${id} is used twice`);
  for (const { type, id } of named) {
    if (type === 'item_reference') yield `item ${id} was not found`;
    if (id.length > MAX_ID_LENGTH || !id.startsWith(ID_PREFIXES.get(type) ?? ''))
      yield `id ${id} is not valid for a ${type}`;
  }
}

function* checkResults(items: readonly Fields[], callType: string): Generator<string> {
  const idsOf = (type: string) => items.filter((item) => item.type === type).map((item) => item.call_id);
  const calls = idsOf(callType);
  const results = idsOf(`${callType}_output`);
  for (const id of [...repeated(calls), ...repeated(results)]) yield `id ${id} is used twice`;
  for (const id of missing(calls, results)) yield `call ${id} has no result`;
  for (const id of missing(results, calls)) yield `result ${id} has no call`;
}

function namesOf({ type, name, tools }: Fields): readonly string[] {
  return type === 'namespace'
    ? listOf(tools).map((tool) => `${name}.${tool.name}`)
    : [stringOf(name ?? type)];
}

function toEntries(item: Fields): readonly Entry[] {
  const type = stringOf(item.type);
  if (CALL_TYPES.includes(type))
    return [call(stringOf(item.name), parseFields(stringOf(item.arguments)) ?? stringOf(item.input))];
  if (type.endsWith('_output')) return [{ kind: 'result', text: contentText(item.output) }];
  if (type === 'reasoning') return [think(contentText(item.summary))];
  if (item.role === 'assistant') return [say(contentText(item.content))];
  return item.role === 'user' ? [{ kind: 'user', text: contentText(item.content) }] : [];
}
