// What rules need to know about one message. An agent sends its whole conversation in each turn, so this is kept for as
// long as the message is recognized, and only new messages are read.

import { isShellTool } from '../../../core/action/call-commands.ts';
import { proseIn } from '../../../core/action/prose.ts';
import { filesWrittenBy } from '../../../core/action/scratch-files.ts';
import { addressesInMessages } from '../../../core/address/unknown-addresses.ts';
import type { Call } from '../../../core/call/call.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import { type JsonObject, parseExactly } from '../../protocol/json/json.ts';
import type { Item } from '../../protocol/json/json-scan.ts';
import { followsSummary } from '../../protocol/tool-calls/agent-prompts.ts';
import { calledToolsOf, earlierCallsOf, resultTextsOf } from '../../protocol/tool-calls/history-items.ts';
import { type PromptLayout, promptTextsOf, SYSTEM_ROLES } from '../../protocol/tool-calls/prompt-texts.ts';
import { type MessageText, messageTextOf, toMessage } from '../../protocol/tool-calls/request-messages.ts';
import { indexWords, WordFilter, type WordIndex } from './word-index.ts';
import { lengthOf } from './work-allowance.ts';

/** The user's text is searched for addresses in pieces of about this many characters. */
const PIECE_LENGTH = 1_024;
/** A place where no address continues. A space may be inside an account number. */
const PIECE_END = /\n|(?<=[a-z]{5}|[,;]) |(?<=["}\]]),/g;

/** The cache has two generations of this size. One holds the facts of about 30 MB of conversations. */
const GENERATION_BYTES = 16 * 2 ** 20;
/** The approximate size of an object with a few fields. */
const OBJECT_BYTES = 256;

/** A piece of the user's text, with its addresses once they were needed. */
export type PromptPiece = { readonly text: string; addresses?: ReadonlySet<string> };

/** The files that the calls of a message wrote, and the length of the commands that were parsed to find them. */
type WrittenFiles = { readonly paths: ReadonlySet<string>; readonly commandLength: number };

let current = new WeakMap<Item, MessageFacts>();
let previous = new WeakMap<Item, MessageFacts>();
let currentBytes = 0;

/** The facts of one message. The optional ones are undefined until they are first needed. */
export class MessageFacts {
  readonly layout: PromptLayout;
  readonly isSystem: boolean;
  /** If true, a model wrote the message before this one, whatever its role is. */
  readonly followsSummary: boolean;
  /** The texts that count as the user's words. */
  readonly prompt: readonly PromptPiece[];
  readonly calledTools: readonly string[];
  /** The length of the texts that the model did not write. */
  readonly resultLength: number;
  promptIndex: WordIndex | undefined;
  /** Covers all those texts, and is much cheaper to build than `proseIndex`. */
  resultFilter: WordFilter | undefined;
  proseIndex: WordIndex | undefined;
  written: WrittenFiles | undefined;
  readonly #item: Item | undefined;
  #bytes = 0;

  /** Returns the facts that an earlier request left, if they are still cached. */
  static find(item: Item | undefined, layout: PromptLayout): MessageFacts | undefined {
    const facts = item && (current.get(item) ?? previous.get(item));
    if (facts?.layout !== layout) return undefined;
    facts.#keep(0);
    return facts;
  }

  constructor(item: Item | undefined, message: JsonObject, layout: PromptLayout) {
    this.#item = item;
    this.layout = layout;
    this.isSystem = SYSTEM_ROLES.includes(message.role);
    this.followsSummary = followsSummary(message);
    // A slice would keep the rest of its string in memory.
    const texts = promptTextsOf(message, layout).map((text) => structuredClone(text));
    this.prompt = texts.flatMap(piecesOf);
    this.calledTools = calledToolsOf(message);
    this.resultLength = sizeOf(resultTextsOf(message));
    this.#keep(OBJECT_BYTES * (2 + this.prompt.length) + 2 * lengthOf([texts, this.calledTools]));
  }

  addressesIn(piece: PromptPiece): ReadonlySet<string> {
    if (piece.addresses === undefined) {
      piece.addresses = addressesInMessages([piece.text]);
      this.#keep(OBJECT_BYTES + (piece.addresses.size * OBJECT_BYTES) / 2);
    }
    return piece.addresses;
  }

  *indexPrompt(): Steps<WordIndex> {
    this.promptIndex = yield* this.#index(this.prompt.map(({ text }) => text));
    return this.promptIndex;
  }

  *filterResults(message: JsonObject): Steps<WordFilter> {
    const filter = new WordFilter(this.resultLength);
    const texts = resultTextsOf(message);
    yield* filter.add(Buffer.from(texts.filter((text) => typeof text === 'string').join(' ')));
    for (const text of texts) if (typeof text !== 'string') yield* filter.add(text);
    this.resultFilter = filter;
    this.#keep(OBJECT_BYTES + filter.bytes);
    return filter;
  }

  *indexProse(message: JsonObject): Steps<WordIndex> {
    const prose: string[] = [];
    for (const result of resultTextsOf(message)) {
      const text = messageTextOf(result) ?? '';
      yield;
      prose.push((yield* proseIn(text)).join(' '));
    }
    yield;
    this.proseIndex = yield* this.#index(prose);
    return this.proseIndex;
  }

  /** `caller` is any call of the same request. */
  findWritten(bytes: Buffer, caller: Call): WrittenFiles {
    const calls = earlierCallsOf(toMessage(parseExactly(bytes.toString()))).map(
      ({ name, args }): Call => ({
        ...caller,
        tool: name,
        toolNames: [name],
        args,
        actionParameters: undefined,
      }),
    );
    const commands = calls.filter(({ toolNames }) => isShellTool(toolNames)).map(({ args }) => args);
    const paths = structuredClone(filesWrittenBy(calls));
    this.written = { paths, commandLength: lengthOf(commands) };
    this.#keep(OBJECT_BYTES * (1 + paths.size) + 2 * lengthOf([...paths]));
    return this.written;
  }

  *#index(texts: readonly string[]): Steps<WordIndex> {
    const index = yield* indexWords(texts);
    this.#keep(2 * OBJECT_BYTES + index.words.byteLength + index.filter.bytes);
    return index;
  }

  /** Records growth, and moves the facts into the current generation. */
  #keep(addedBytes: number): void {
    this.#bytes += addedBytes;
    if (this.#item === undefined) return;
    if (current.get(this.#item) === this) currentBytes += addedBytes;
    else {
      current.set(this.#item, this);
      currentBytes += this.#bytes;
    }
    if (currentBytes > GENERATION_BYTES) [previous, current, currentBytes] = [current, new WeakMap(), 0];
  }
}

function sizeOf(texts: readonly MessageText[]): number {
  return texts.reduce((sum, { length }) => sum + length, 0);
}

function piecesOf(text: string): PromptPiece[] {
  const pieces: PromptPiece[] = [];
  for (let start = 0; start < text.length;) {
    PIECE_END.lastIndex = start + PIECE_LENGTH;
    const end = PIECE_END.test(text) ? PIECE_END.lastIndex : text.length;
    pieces.push({ text: text.slice(start, end) });
    start = end;
  }
  return pieces;
}
