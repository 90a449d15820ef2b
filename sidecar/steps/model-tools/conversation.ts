// Searches the conversation of one model request, newest message first. A search that runs out of allowance gives the
// result that makes a call look less trustworthy.

import { MAX_SHELL_LENGTH } from '../../../core/action/call-commands.ts';
import type { SearchableConversation } from '../../../core/action/unrequested-write.ts';
import { mentionOf } from '../../../core/address/unknown-addresses.ts';
import type { Call } from '../../../core/call/call.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import type { JsonObject } from '../../protocol/json/json.ts';
import { layoutOf, type Sender } from '../../protocol/tool-calls/agent-prompts.ts';
import { type RequestMessage, RequestMessages } from '../../protocol/tool-calls/request-messages.ts';
import { MessageFacts, type PromptPiece } from './message-facts.ts';
import { hasPhrase, phraseOf, type WordFilter, type WordHashes, type WordIndex } from './word-index.ts';
import { COSTS, type WorkAllowance } from './work-allowance.ts';

/** Bounds the results that are searched. This is more than fits into any model's context. */
const MAX_RESULT_LENGTH = 2 ** 23;
/** Bounds the earlier calls that are searched for written files. */
const MAX_CALLS = 256;
/** The cached messages that are listed in one step. */
const KNOWN_PER_STEP = 512;
/** Work is paused after this many units. */
const STEP_UNITS = 2 ** 16;

/** A message with its facts. `skimmed` is set once this request has had to parse it. */
type Entry = { readonly message: RequestMessage; readonly facts: MessageFacts; skimmed?: JsonObject };

export class ReadConversation implements SearchableConversation {
  readonly offeredTools: readonly string[];
  readonly #messages: RequestMessages;
  readonly #allowance: WorkAllowance;
  /** Newest first. */
  readonly #entries: readonly Entry[];
  /** The entries with the user's words, with those of the system first. */
  readonly #prompts: readonly Entry[];
  readonly #pieces: readonly { readonly facts: MessageFacts; readonly piece: PromptPiece }[];
  readonly #results: readonly Entry[];
  /** The pieces whose addresses were charged for. */
  readonly #searched = new Set<PromptPiece>();
  #written: ReadonlySet<string> | undefined;
  #unitsInStep = 0;

  /** Reads the messages that no earlier request had. */
  static *read(body: Buffer, sender: Sender, allowance: WorkAllowance): Steps<ReadConversation> {
    const messages = new RequestMessages(body);
    const layout = layoutOf(sender);
    const entries: Entry[] = [];
    for (const message of messages.list()) {
      const facts = MessageFacts.find(message.item, layout);
      if (facts !== undefined) {
        if (entries.push({ message, facts }) % KNOWN_PER_STEP === 0) yield;
        continue;
      }
      const skimmed = yield* messages.skim(message);
      entries.push({ message, facts: new MessageFacts(message.item, skimmed, layout), skimmed });
      yield;
    }
    return new ReadConversation(messages, entries.reverse(), sender, allowance);
  }

  private constructor(messages: RequestMessages, entries: Entry[], sender: Sender, allowance: WorkAllowance) {
    this.offeredTools = sender.offeredTools;
    this.#messages = messages;
    this.#allowance = allowance;
    this.#entries = entries;
    this.#prompts = entries
      .filter(({ facts }, at) => facts.prompt.length > 0 && entries[at - 1]?.facts.followsSummary !== true)
      .sort((a, b) => Number(b.facts.isSystem) - Number(a.facts.isSystem));
    this.#pieces = this.#prompts.flatMap(({ facts }) => facts.prompt.map((piece) => ({ facts, piece })));
    // An agent relays skills and servers' instructions in system messages. Its first one is mostly its own manual.
    const isRelayed = ({ message, facts }: Entry, at: number): boolean =>
      !facts.isSystem || (facts.layout.isAgent && !message.isField && at < entries.length - 1);
    this.#results = entries.filter((entry, at) => entry.facts.resultLength > 0 && isRelayed(entry, at));
  }

  get calledTools(): readonly string[] {
    return this.#entries.flatMap(({ facts }) => facts.calledTools);
  }

  /** Returns those of the addresses that the user or the system prompt gave. */
  *givenAmong(addresses: readonly string[]): Steps<ReadonlySet<string>> {
    const given = new Set<string>();
    for (const address of addresses) {
      const isGiven = yield* this.#isGiven(address);
      if (isGiven === undefined) break;
      if (isGiven) given.add(address);
    }
    return given;
  }

  *#isGiven(address: string): Steps<boolean | undefined> {
    const mention = mentionOf(address);
    yield;
    for (const { facts, piece } of this.#pieces) {
      const isSearched = this.#searched.has(piece);
      if (!this.#spend(COSTS.lookup + (isSearched ? 0 : piece.text.length * COSTS.comparison)))
        return undefined;
      if (this.#isDue()) yield;
      const mayHave = isSearched || this.#maySearch(piece, mention);
      if (mayHave && facts.addressesIn(piece).has(address)) return true;
    }
    return false;
  }

  #maySearch(piece: PromptPiece, mention: RegExp): boolean {
    if (!mention.test(piece.text) || !this.#spend(piece.text.length * COSTS.addressCharacter)) return false;
    this.#searched.add(piece);
    return true;
  }

  *typedAmong(texts: readonly string[]): Steps<ReadonlySet<string>> {
    const missing = new Map(texts.map((text) => [text, phraseOf(text)]));
    for (const { facts } of this.#prompts) {
      if (facts.isSystem) continue;
      if (!this.#spend(missing.size * COSTS.lookup)) break;
      yield* this.#removeFound(missing, facts.promptIndex ?? (yield* facts.indexPrompt()));
    }
    return new Set(texts.filter((text) => !missing.has(text)));
  }

  *#removeFound(missing: Map<string, WordHashes>, index: WordIndex): Steps {
    for (const [text, phrase] of missing)
      if (index.filter.mayHave(phrase) && (yield* this.#has(index, phrase))) missing.delete(text);
    if (this.#isDue()) yield;
  }

  *hasProseWith(texts: readonly string[]): Steps<boolean | undefined> {
    // The sidecar has not kept the request.
    if (this.#entries.length === 0) return undefined;
    const phrases = [...new Set(texts)].map(phraseOf);
    let left = MAX_RESULT_LENGTH;
    for (const entry of this.#results) {
      const { facts } = entry;
      left -= facts.resultLength;
      if (left < 0 || !this.#spend(phrases.length * COSTS.lookup)) return undefined;
      const filter = facts.resultFilter ?? (yield* this.#filterResults(entry));
      const candidates = phrases.filter((phrase) => filter.mayHave(phrase));
      const isFound = candidates.length > 0 && (yield* this.#isInProse(entry, candidates));
      if (isFound !== false) return isFound;
      if (this.#isDue()) yield;
    }
    return false;
  }

  *#filterResults(entry: Entry): Steps<WordFilter> {
    yield;
    return yield* entry.facts.filterResults(entry.skimmed ?? (yield* this.#messages.skim(entry.message)));
  }

  *#isInProse(
    { facts, message, skimmed }: Entry,
    phrases: readonly WordHashes[],
  ): Steps<boolean | undefined> {
    const index =
      facts.proseIndex ?? (yield* facts.indexProse(skimmed ?? (yield* this.#messages.skim(message))));
    for (const phrase of phrases) {
      const isFound = index.filter.mayHave(phrase) && (yield* this.#has(index, phrase));
      if (isFound !== false) return isFound;
    }
    return false;
  }

  *#has({ words }: WordIndex, phrase: WordHashes): Steps<boolean | undefined> {
    if (!this.#spend(words.length * COSTS.comparison)) return undefined;
    if (this.#isDue()) yield;
    return hasPhrase(words, phrase);
  }

  /** Returns the paths of the files whose whole content the most recent calls wrote. */
  *writtenFiles(caller: Call): Steps<ReadonlySet<string>> {
    if (this.#written !== undefined) return this.#written;
    const written = new Set<string>();
    let [callsLeft, lengthLeft] = [MAX_CALLS, MAX_SHELL_LENGTH];
    for (const { message, facts } of this.#entries) {
      if (callsLeft <= 0 || lengthLeft < 0) break;
      if (facts.calledTools.length === 0) continue;
      if (facts.written === undefined) yield;
      const { paths, commandLength } = facts.written ?? facts.findWritten(message.bytes, caller);
      for (const path of paths) written.add(path);
      callsLeft -= facts.calledTools.length;
      lengthLeft -= commandLength;
    }
    this.#written = written;
    return written;
  }

  #spend(units: number): boolean {
    this.#unitsInStep += units;
    return this.#allowance.spend(units);
  }

  #isDue(): boolean {
    if (this.#unitsInStep < STEP_UNITS) return false;
    this.#unitsInStep = 0;
    return true;
  }
}
