// Collects a request's input features for the token estimator. It does so in the same pass that skips over the
// messages.

import type { InputFeatures } from '../../../core/estimate/features.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import { consumeType } from '../json/json-fields.ts';
import { type JsonKeyTable, NO_KEY } from '../json/json-keys.ts';
import type { JsonScan } from '../json/json-scan.ts';
import type { Classifier } from '../tool-calls/tool-types.ts';
import { type ContentRules, ContentVisitor } from './content-visitor.ts';
import { type ModelPath, OtherModelReader, runsModel } from './other-models.ts';

/** Whether the client runs a tool. The tool's JSON extends from `start` to the current scan position. */
type RunnerTest = (type: string, start: number) => boolean;

const CONTAINER_TOOLS = /^code_(?:execution|interpreter)/;

const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;
const LOWER_N = 0x6e;

/**
 * Consumes the values that are sent to the model, in any order, and totals them by kind. Image, audio and file data
 * never counts as text. Null values are ignored.
 */
export class InputMeter {
  /** The start and end offset of each history item. See `RequestFacts.itemBounds`. */
  readonly itemBounds: number[] = [];
  /** Collects the models named by the tools that this meter reads. */
  readonly otherModels = new OtherModelReader();
  /** Whether a tool runs code in a container of the provider, which may be billed by time. */
  rentsContainer = false;
  private readonly scan: JsonScan;
  private readonly visitor: ContentVisitor;
  private messages = 0;
  private tools = 0;
  private tokens = 0;
  private references = 0;
  private repeatedBytes = 0;

  constructor(scan: JsonScan, rules?: ContentRules) {
    this.scan = scan;
    this.visitor = new ContentVisitor(scan.bytes, rules);
  }

  /**
   * Consumes the value of `messages`, or the `input` of a response: a list of items, or a single string. `runnerOfTool`
   * classifies the tools that the items define.
   */
  *readMessages(runnerOfTool?: Classifier): Steps {
    const { scan, visitor } = this;
    const first = scan.peek();
    const start = scan.pos;
    if (first === OPEN_ARRAY) {
      visitor.items = 0;
      yield* scan.walkElements(visitor, this.itemBounds);
      this.messages += visitor.items;
      if (visitor.definitions > 0)
        yield* this.otherModels.readConversation(scan.again(start, scan.pos), runnerOfTool);
    } else {
      yield* this.readText();
      this.itemBounds.push(start, scan.pos);
      if (first !== LOWER_N) this.messages += 1;
    }
  }

  /**
   * Consumes one input, or an array of inputs, to embed or complete. An input is a string or a token array, and counts
   * as one message. Returns the number of inputs.
   */
  *readTexts(): Steps<number> {
    const { scan } = this;
    if (scan.peek() !== OPEN_ARRAY) {
      this.messages += 1;
      yield* this.readText();
      return 1;
    }
    scan.enterArray();
    let texts = 0;
    let isOneText = false;
    while (scan.nextItem()) {
      const isTokens: boolean = yield* this.readTokensOrText();
      // A yield may split the tokens of one input.
      if (!(isTokens && isOneText)) texts += 1;
      isOneText = isTokens;
    }
    const messages = isOneText ? 1 : texts;
    this.messages += messages;
    return messages;
  }

  /**
   * Consumes a reference to a prompt stored at the provider, with the values of its variables. Returns false for null.
   */
  *readStoredPrompt(): Steps<boolean> {
    const isGiven = this.scan.peek() !== LOWER_N;
    if (isGiven) this.noteReference();
    yield* this.readText();
    return isGiven;
  }

  /** Consumes a list of images. */
  *readMedia(): Steps {
    const { scan } = this;
    if (scan.peek() !== OPEN_ARRAY) {
      scan.skip();
      return;
    }
    scan.enterArray();
    while (scan.nextItem() && scan.skip()) {
      this.visitor.media += 1;
      if (scan.isDue()) yield;
    }
  }

  /** Counts input that the body only refers to. */
  noteReference(): void {
    this.references += 1;
  }

  /** Consumes a value whose strings are prompt text, such as a system prompt as a string or in parts. */
  readText(): Steps {
    return this.scan.walkInSteps(this.visitor);
  }

  /** Consumes a system prompt, which is repeated in each call of a conversation. */
  *readInstructions(): Steps {
    const before = this.textBytes;
    yield* this.readText();
    this.repeatedBytes += this.textBytes - before;
  }

  /** Consumes a value that reaches the model as JSON, such as a schema. */
  readCode(): void {
    const isNull = this.scan.peek() === LOWER_N;
    const start = this.scan.pos;
    if (this.scan.skip() && !isNull) this.visitor.tally.add(this.scan.bytes, start, this.scan.pos, true);
  }

  /**
   * Consumes tool definitions, counting the tools and their JSON. Returns the number of provider tools. A tool is a
   * provider tool if `isRunByCaller` returns false for its type.
   */
  readTools(isRunByCaller?: RunnerTest): Steps<number> {
    return this.readToolList(() => this.consumeTool(isRunByCaller));
  }

  /**
   * Consumes tool sets, and returns the number of provider tools. The members named in `functions` list the tools that
   * the client runs. Every other member is a provider tool. The model reads the results of provider tools, and such a
   * tool may name a model at `modelPath`.
   */
  readToolSets(functions: JsonKeyTable, modelPath: ModelPath): Steps<number> {
    return this.readToolList(() => this.consumeToolSet(functions, modelPath));
  }

  features(): InputFeatures {
    const { proseBytes, codeBytes, digitBytes, nonAsciiBytes } = this.visitor.tally;
    const references = this.references + this.visitor.references;
    return {
      proseBytes,
      codeBytes,
      digitBytes,
      nonAsciiBytes,
      messages: this.messages,
      media: this.visitor.media,
      tools: this.tools,
      tokens: this.tokens === 0 ? undefined : this.tokens,
      references: references === 0 ? undefined : references,
      repeatedBytes: references === 0 ? undefined : this.repeatedBytes,
    };
  }

  private get textBytes(): number {
    const { proseBytes, codeBytes, nonAsciiBytes } = this.visitor.tally;
    return proseBytes + codeBytes + nonAsciiBytes;
  }

  /**
   * Consumes a list, and counts it as code. `takeItem` consumes one item and returns the number of provider tools in
   * it. The results of those tools also count as input.
   */
  private *readToolList(takeItem: () => Steps<number>): Steps<number> {
    const { scan } = this;
    if (scan.peek() !== OPEN_ARRAY) {
      this.readCode();
      return 0;
    }
    const start = scan.pos;
    let runByProvider = 0;
    scan.enterArray();
    while (scan.nextItem() && scan.problem === undefined) {
      runByProvider += yield* takeItem();
      if (scan.isDue()) yield;
    }
    const before = this.textBytes;
    this.visitor.tally.add(scan.bytes, start, scan.pos, true);
    this.repeatedBytes += this.textBytes - before;
    this.references += runByProvider;
    return runByProvider;
  }

  private *consumeToolSet(functions: JsonKeyTable, modelPath: ModelPath): Steps<number> {
    const { scan } = this;
    if (scan.peek() !== OPEN_OBJECT) {
      scan.skip();
      return 0;
    }
    let runByProvider = 0;
    scan.enterObject();
    while (scan.nextKey()) {
      if (scan.keyIn(functions) === NO_KEY) {
        runByProvider += 1;
        yield* this.otherModels.readPath(scan, modelPath, 'unreported-helper');
      } else if (scan.peek() === OPEN_ARRAY) yield* this.consumeFunctions();
      else scan.skip();
      if (scan.isDue()) yield;
    }
    return runByProvider;
  }

  private *consumeFunctions(): Steps {
    const { scan } = this;
    scan.enterArray();
    while (scan.nextItem() && scan.skip()) {
      this.tools += 1;
      if (scan.isDue()) yield;
    }
  }

  /** Consumes one tool. Returns 1 if the provider runs it. */
  private *consumeTool(isRunByCaller: RunnerTest | undefined): Steps<number> {
    this.tools += 1;
    const { scan } = this;
    const start = scan.pos;
    const type = yield* consumeType(scan);
    if (type === undefined) return 0;
    if (CONTAINER_TOOLS.test(type)) this.rentsContainer = true;
    if (runsModel(type)) yield* this.otherModels.readTool(scan, start, type);
    return isRunByCaller === undefined || isRunByCaller(type, start) ? 0 : 1;
  }

  /**
   * Consumes either one string or a sequence of token ids from an input array. A sequence stops at the next yield.
   * Returns true if it consumed token ids.
   */
  private *readTokensOrText(): Steps<boolean> {
    const { scan } = this;
    if (scan.isDue()) yield;
    if (scan.peek() === OPEN_ARRAY) {
      scan.enterArray();
      while (scan.nextItem()) yield* this.readTokensOrText();
      return false;
    }
    const tokens = scan.skipNumbers();
    this.tokens += tokens;
    if (tokens === 0) yield* this.readText();
    return tokens > 0;
  }
}
