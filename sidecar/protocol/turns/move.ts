// Classifies a turn for the rules on repetition. Every regular expression runs in linear time.

import { crc32 } from 'node:zlib';
import { mix, SEED } from '../../../core/common/hash-string.ts';
import type { NewItem } from '../../../core/runaways/conversation.ts';
import type { Move } from '../../../core/runaways/repetition.ts';
import type { CallResult } from './fingerprint.ts';

/** A call that waits on purpose, and a result that says that the work is not finished yet. */
const WAITING_CALL = /(?<![a-z])(?:sleep|wait|poll|watch)/i;
const WAITING_RESULT =
  /\b(?:pending|queued|waiting|processing|in.progress|(?:still|status|state|process)\W{1,5}running)\b/i;

/** The arguments of tools that write files, a patch, or a shell or editor command that writes a file. */
const EDIT =
  /"(?:file_?text|new_?(?:str|string|text))"|(?:path|file)[^{]{0,200}"contents?"|\*\*\* Begin Patch|\bcat (?:<<.{1,12})?>|^```\w*\n(?:edit|str_replace_editor (?:create|insert|str_replace)) /i;

const CONTINUE = /\b(?:continue|proceed|(?:go|carry) on|keep (?:going|working))\b/i;
/** A request for the rest of a response, rather than for more work. */
const MORE_TEXT =
  /\b(?:(?:left|cut) off|truncated|next (?:chapter|section|page|part)|(?:writ|translat)(?:ing|ion))\b/i;

/** Only the start of each string is searched. */
const SEARCHED_LENGTH = 400;

/**
 * A response above this length may be a part of a long text that a person asked for. People type a few words to get the
 * next part. A longer message that never varies usually comes from a program, so its bound is higher.
 */
const MAX_SHORT_LENGTH = { typed: 200, scripted: 1_000 };
const MAX_TYPED_LENGTH = 40;

/** Builds the move of one turn from its results and messages. */
export class MoveBuilder {
  readonly #hasAction: boolean;
  #kind: Move['kind'] | undefined;
  #isExempt = false;
  #isLong = false;
  #call = SEED;
  #result = SEED;

  /** `hasAction` is true if the model called a tool, or wrote an action as text. */
  constructor(hasAction: boolean) {
    this.#hasAction = hasAction;
  }

  /** Adds a result or a message, with its fingerprint. */
  add(result: CallResult, item: NewItem): void {
    if (this.#hasAction) this.#addResult(result, item);
    else this.#addMessage(result);
  }

  #addResult({ call, text }: CallResult, { same, lines }: NewItem): void {
    const start = call.slice(0, SEARCHED_LENGTH);
    this.#isExempt ||= WAITING_CALL.test(start) || WAITING_RESULT.test(text.slice(0, SEARCHED_LENGTH));
    if (this.#kind !== 'edit') this.#kind = EDIT.test(start) ? 'edit' : 'call';
    // A reminder that accompanies tool results has no call.
    if (call !== '') this.#call = mix(this.#call, crc32(call));
    this.#result = mix(mix(this.#result, same), lines);
  }

  #addMessage({ call: response, text }: CallResult): void {
    const start = text.slice(0, SEARCHED_LENGTH);
    const source = text.length > MAX_TYPED_LENGTH ? 'scripted' : 'typed';
    const isLong = response.length > MAX_SHORT_LENGTH[source];
    const isRequestedText = isLong && (source === 'typed' || MORE_TEXT.test(start));
    if (!isRequestedText && CONTINUE.test(start)) {
      this.#kind = 'idle';
      this.#isLong = isLong;
    }
    this.#result = mix(this.#result, crc32(text));
  }

  /** The move, or undefined for a turn that the rules exempt: deliberate waiting, or an ordinary exchange of messages. */
  get move(): Move | undefined {
    const kind = this.#kind;
    if (kind === undefined || this.#isExempt) return undefined;
    return kind === 'idle'
      ? { kind, message: this.#result, isLong: this.#isLong }
      : { kind, call: this.#call, result: this.#result };
  }
}
