// Remembers withheld tool calls, so that later requests can restore them in the history. A call's file is encrypted with
// its notice's id or its thinking signature. Only the conversation has these, so the file is unreadable once that is gone.

import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { PolicyMessages } from '../../../core/denial/policy-message.ts';
import { isMap, type JsonObject, listOf, mapsOf, textOf } from '../../protocol/json/json.ts';
import type { ToolNotice } from '../../protocol/tool-calls/notice.ts';
import type {
  Continuation,
  ModelResponse,
  ToolDialect,
  WithheldCall,
  WithheldCalls,
} from '../../protocol/tool-calls/tool-dialect.ts';
import type { RecordStore } from '../record-store.ts';

/**
 * Maximum lookups per request. This exceeds the number of records that the store can hold. A limit is needed because
 * each lookup may read the disk, which blocks all other calls.
 */
const MAX_LOOKUPS = 10_000;

/** The number of denial messages that stay recognizable in conversations after their policies have changed. */
const MAX_USED_MESSAGES = 32;

/** A call that was just withheld. */
export type DeniedToolCall = WithheldCall & {
  readonly notice: ToolNotice | undefined;
  /** See `ToolCall.lacksErrorResult`. */
  readonly lacksErrorResult: boolean;
};

/**
 * The withheld calls of one agent. Records are kept separately for each API, because one API would not accept another's
 * calls.
 */
export class WithheldMemory implements WithheldCalls {
  readonly #store: RecordStore;
  readonly #dialect: ToolDialect;
  readonly #agent: string;
  readonly #user: string | undefined;
  readonly #given = new Set<string>();
  readonly #activeMessages: PolicyMessages | undefined;
  #hasUnmarked: boolean | undefined;
  #messages: readonly string[] | undefined;
  #probes = 0;

  /** Create one instance per request. `user` is set for the caller of a gateway. */
  constructor(
    store: RecordStore,
    dialect: ToolDialect,
    { agent, user }: { readonly agent: string; readonly user?: string | undefined },
    activeMessages?: PolicyMessages,
  ) {
    this.#store = store;
    this.#dialect = dialect;
    this.#agent = agent;
    this.#user = user;
    this.#activeMessages = activeMessages;
  }

  get hasUnmarked(): boolean {
    this.#hasUnmarked ??=
      !this.#store.isEmpty && this.#store.get(this.#keyOf('unmarked', this.#agent)) === true;
    return this.#hasUnmarked;
  }

  get messages(): readonly string[] {
    this.#messages ??= [...new Set([...this.#usedMessages, ...(this.#activeMessages?.values() ?? [])])];
    return this.#messages;
  }

  get #usedMessages(): string[] {
    return this.#store.isEmpty
      ? []
      : listOf(this.#store.get(this.#keyOf('messages', this.#agent))).map(textOf);
  }

  /** Remembers that a plain notice has this text. */
  storeMessage(message: string): void {
    const used = this.#usedMessages;
    if (!used.includes(message))
      this.#store.set(this.#keyOf('messages', this.#agent), [...used, message].slice(-MAX_USED_MESSAGES));
  }

  /** Whether `findByNotice` can return a call for this id. */
  hasNotice(id: string): boolean {
    if (this.#probes++ >= MAX_LOOKUPS) return false;
    return this.#store.get(this.#keyOf('notice', id), { isSecret: true }) !== undefined;
  }

  findByNotice(id: string): WithheldCall | undefined {
    return this.#takeCalls(this.#keyOf('notice', id))[0];
  }

  findAfterThinking(signature: string): WithheldCall[] {
    return signature !== '' && this.hasUnmarked ? this.#takeCalls(this.#keyOf('behind', signature)) : [];
  }

  /**
   * Returns how the provider's stored conversation differs from the agent's view. `id` is the response or conversation
   * id that the agent knows.
   */
  continuationOf(id: string): Continuation | undefined {
    const record = this.#store.get(this.#keyOf('after', id));
    return isMap(record) ? { answerId: textOf(record.answerId), results: mapsOf(record.results) } : undefined;
  }

  storeContinuation(id: string, continuation: Continuation): void {
    this.#store.set(this.#keyOf('after', id), continuation, { user: this.#user });
  }

  /**
   * Whether this call in a stored response was already allowed. It counts once, however often the response is fetched.
   */
  wasAllowed(call: JsonObject): boolean {
    return this.#store.get(this.#keyOf('allowed', JSON.stringify(call))) === true;
  }

  storeAllowed(call: JsonObject): void {
    this.#store.set(this.#keyOf('allowed', JSON.stringify(call)), true, { user: this.#user });
  }

  /** Stores the withheld calls of one response. */
  storeWithheld(denied: readonly DeniedToolCall[], response: ModelResponse, hasFollowUp: boolean): void {
    const { parts, thinkingLengths } = response;
    const ids = new Set(denied.map(({ part }) => part.id));
    const records = new Map<string, WithheldCall[]>();
    for (const [at, { notice, lacksErrorResult, ...call }] of denied.entries()) {
      const position = positionOf(call.part, parts);
      const before = parts.slice(0, position).findLast(({ id }) => id === undefined || !ids.has(id));
      const key = notice === undefined ? this.#keyAfterThinking(before) : this.#keyOf('notice', notice.id);
      const partsAfter = hasFollowUp && at === denied.length - 1 ? parts.length - 1 - position : undefined;
      if (key !== undefined && !lacksErrorResult)
        records.set(key, [...(records.get(key) ?? []), { ...call, thinkingLengths, partsAfter }]);
    }
    const toStored = (call: WithheldCall): WithheldCall => ({
      ...call,
      part: this.#dialect.toStored(call.part, response),
    });
    for (const [key, calls] of records)
      this.#store.set(key, calls, { stored: calls.map(toStored), user: this.#user, isSecret: true });
    if (denied.some(({ notice }) => notice === undefined))
      this.#store.set(this.#keyOf('unmarked', this.#agent), true);
  }

  /**
   * Returns the storage key for a call that follows this thinking part. Returns undefined if the part has no signature,
   * because the call then does not need to be restored.
   */
  #keyAfterThinking(part: JsonObject = {}): string | undefined {
    const signature = this.#dialect.signatureOf(part);
    return signature === '' ? undefined : this.#keyOf('behind', signature);
  }

  #takeCalls(key: string): WithheldCall[] {
    if (this.#given.has(key) || this.#given.size >= MAX_LOOKUPS) return [];
    this.#given.add(key);
    return listOf(this.#store.get(key, { isSecret: true })).filter(isWithheldCall);
  }

  #keyOf(kind: 'notice' | 'behind' | 'after' | 'allowed' | 'unmarked' | 'messages', id: string): string {
    return `${this.#dialect.name} ${kind} ${hash('sha256', id)}`;
  }
}

/** The index of the part that matches the call, or of the last part if none does. */
function positionOf(call: JsonObject, parts: readonly JsonObject[]): number {
  const position = parts.findLastIndex((part) =>
    (call.id ?? call.call_id)
      ? part.id === call.id && part.call_id === call.call_id
      : isDeepStrictEqual(part, call),
  );
  return position < 0 ? parts.length - 1 : position;
}

function isWithheldCall(value: unknown): value is WithheldCall {
  return isMap(value) && isMap(value.part) && isMap(value.result) && typeof value.callsBefore === 'number';
}
