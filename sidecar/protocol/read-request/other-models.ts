// Finds the models that a request can run besides its `model`: fallbacks, and the models of the provider's own tools.
//
// The fields come from Anthropic, OpenAI, OpenRouter, Vertex AI, Vercel's AI Gateway and LiteLLM's proxy. They are read
// in every API that can have them, regardless of the upstream, because gateways pass them on.

import { UNREADABLE_MODEL } from '../../../core/call/call.ts';
import type { ModelRole, OtherModel } from '../../../core/call/other-models.ts';
import type { MissingFacts } from '../../../core/decide/missing-facts.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import { consumeType, readFieldsInSteps, readObjectInSteps } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import type { JsonScan } from '../json/json-scan.ts';
import type { CallFacts } from '../protocol.ts';
import { missingIfStored } from '../tool-calls/stored-tools.ts';
import { type Classifier, OPENAI_TOOLS } from '../tool-calls/tool-types.ts';
import { consumeNull, MAX_NAME_LENGTH, readIsGiven, readText } from './request-fields.ts';

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;

/**
 * Maximum number of models read from a request; no provider accepts more. Further models count as one unknown model,
 * which bounds the work per request.
 */
const MAX_MODELS = 16;

/** The key path to model names, with one table per nesting level. Arrays along the path are traversed. */
export type ModelPath = readonly JsonKeyTable[];

/** Builds a `ModelPath`. Each argument lists the alternative spellings of one key. */
export function modelPath(...levels: readonly (readonly string[])[]): ModelPath {
  return levels.map((names) => new JsonKeyTable(names));
}

const MODEL = modelPath(['model']);
const SVG_MODEL = modelPath(['svg'], ['model']);
const PARAMETER_MODELS = modelPath(['parameters'], ['model', 'analysis_models']);
const GATEWAY_MODELS = modelPath(['gateway'], ['models']);

/** The model of the `image_generation` tool, if the request names none. */
export const TOOL_IMAGE_MODEL = 'chatgpt-image-latest';

/**
 * A tool type that runs a model. `otherwise` is the model used if the tool names none; it defaults to the requested
 * model.
 */
type ModelTool = { readonly path: ModelPath; readonly role: ModelRole; readonly otherwise?: string };

const ADVISOR: ModelTool = { path: MODEL, role: 'helper', otherwise: UNREADABLE_MODEL };
const AT_OPENROUTER = { path: PARAMETER_MODELS, role: 'unreported-helper' } as const;

const MODEL_TOOLS: ReadonlyMap<string, ModelTool> = new Map<string, ModelTool>([
  ['image_generation', { path: MODEL, role: 'helper', otherwise: TOOL_IMAGE_MODEL }],
  ['openrouter:advisor', { ...AT_OPENROUTER, otherwise: UNREADABLE_MODEL }],
  ['openrouter:fusion', AT_OPENROUTER],
  ['openrouter:image_generation', { ...AT_OPENROUTER, otherwise: 'openai/gpt-5-image' }],
  ['openrouter:subagent', AT_OPENROUTER],
]);

/** Provider tools can be defined inside a conversation, but only in objects of these types. */
export const DEFINITION_TYPES: readonly string[] = [
  ...new Set(['tool_definition', ...MODEL_TOOLS.keys(), ...OPENAI_TOOLS.split(/\s+/)]),
];

/** Whether a tool of this type runs a model. */
export function runsModel(type: string): boolean {
  return toModelTool(type) !== undefined;
}

function toModelTool(type: string): ModelTool | undefined {
  return type.startsWith('advisor_') ? ADVISOR : MODEL_TOOLS.get(type);
}

/** The keys that lead from a message to a tool that it defines, and the maximum depth of that path. */
const TO_DEFINITIONS = new JsonKeyTable([
  'content',
  'tool_changes',
  'tool',
  'definition',
  'tools',
  'add',
  'replace',
]);
const MAX_DEFINITION_DEPTH = 5;

/** The top-level fields that `OtherModelReader.readField` reads. */
export const OTHER_MODEL_FIELDS = ['models', 'fallbacks', 'preset', 'plugins', 'providerOptions'] as const;

/** Collects the other models of one request. */
export class OtherModelReader {
  /** The model of the `image_generation` tool; undefined without that tool. */
  imageModel: string | undefined;
  /** Whether a tool runs a model, or a message defines a provider tool. The output cap then does not bound the cost. */
  isUnbounded = false;
  #hasPreset = false;
  #hasPlugins = false;
  #models: OtherModel[] | undefined;

  /** The collected models, for `CallFacts.otherModels`. */
  get models(): readonly OtherModel[] | undefined {
    return this.#models;
  }

  /** Whether the request has plugins, or a preset that may add some. */
  get mayRunPlugins(): boolean {
    return this.#hasPlugins || this.#hasPreset;
  }

  /** What the request lacks because it names a preset, in a field or as one of its models. */
  missingWith(requested: string): MissingFacts | undefined {
    const isPreset = (model: string): boolean => model.includes('@preset/');
    return this.#hasPreset || isPreset(requested) || this.#models?.some(({ model }) => isPreset(model))
      ? missingIfStored('preset')
      : undefined;
  }

  /** Consumes the value of a top-level field. */
  *readField(scan: JsonScan, field: (typeof OTHER_MODEL_FIELDS)[number]): Steps {
    if (field === 'providerOptions') yield* this.readPath(scan, GATEWAY_MODELS, 'fallback');
    else if (field === 'plugins') this.#hasPlugins = readIsGiven(scan) || this.#hasPlugins;
    else if (field !== 'preset' && scan.peek() === OPEN_ARRAY)
      yield* readItems(scan, () => this.#readFallback(scan));
    // Only the provider knows which models these are. They come from a preset, or from the default list for `fallbacks:
    // "default"`.
    else if (readIsGiven(scan)) {
      this.#hasPreset ||= field === 'preset';
      this.add(UNREADABLE_MODEL, 'fallback');
    }
  }

  /** Consumes a value, and adds the models at `path` in it. Returns the last of them, if there is any. */
  *readPath(scan: JsonScan, path: ModelPath, role: ModelRole): Steps<string | undefined> {
    let last: string | undefined;
    yield* readNames(scan, path, (name) => {
      last = this.add(name, role) ?? last;
    });
    return last;
  }

  /**
   * Reads a tool whose `type` satisfies `runsModel`. The tool starts at offset `start`, and `outer` has just consumed
   * it.
   */
  *readTool(outer: JsonScan, start: number, type: string): Steps {
    const tool = toModelTool(type);
    if (tool === undefined) return;
    const [scan, svgScan] = [outer.again(start, outer.pos), outer.again(start, outer.pos)];
    const named = yield* this.readPath(scan, tool.path, tool.role);
    const model = named ?? this.add(tool.otherwise ?? '', tool.role);
    this.isUnbounded = true;
    if (type === 'image_generation') {
      this.imageModel ??= model;
      yield* this.readPath(svgScan, SVG_MODEL, 'unreported-helper');
    }
    // A preset or plugin may add models to an OpenRouter fusion, beyond those that the tool lists.
    if (type === 'openrouter:fusion' || (scan.problem ?? svgScan.problem) !== undefined)
      this.add(UNREADABLE_MODEL, 'unreported-helper');
  }

  /** Reads the tools that messages define. `scan` is a second scan of the list of messages. */
  *readConversation(scan: JsonScan, runnerOf?: Classifier): Steps {
    yield* this.#findTools(scan, MAX_DEFINITION_DEPTH, runnerOf);
    if (scan.problem !== undefined) this.add(UNREADABLE_MODEL, 'unreported-helper');
  }

  /**
   * Adds a model by its name in the request. Returns the name that limits are matched against, or undefined if the name
   * is empty.
   */
  add(written: string, role: ModelRole): string | undefined {
    if (written === '') return undefined;
    this.#models ??= [];
    const models = this.#models;
    const has = (name: string): boolean => models.some((each) => each.model === name && each.role === role);
    if (has(written)) return written;
    const isReadable = models.length < MAX_MODELS && toPrintable(written, MAX_NAME_LENGTH) === written;
    const model = isReadable ? written : UNREADABLE_MODEL;
    if (!has(model)) models.push({ model, role });
    return model;
  }

  /** An entry is a name, or an object with a `model`. */
  *#readFallback(scan: JsonScan): Steps {
    const isName = scan.peek() === QUOTE;
    const model = yield* this.readPath(scan, isName ? [] : MODEL, 'fallback');
    if (model === undefined && !isName) this.add(UNREADABLE_MODEL, 'fallback');
  }

  *#findTools(scan: JsonScan, depth: number, runnerOf?: Classifier): Steps {
    if (scan.peek() === OPEN_ARRAY)
      return yield* readItems(scan, () => this.#findTools(scan, depth, runnerOf));
    const isObject = scan.peek() === OPEN_OBJECT;
    const start = scan.pos;
    const type = (yield* consumeType(scan)) ?? '';
    if (!isObject || scan.problem !== undefined) return;
    if (runsModel(type)) return yield* this.readTool(scan, start, type);
    this.isUnbounded ||= runnerOf?.(type) === 'provider';
    const inner = scan.again(start, scan.pos);
    if (depth > 1)
      yield* readFieldsInSteps(inner, TO_DEFINITIONS, () => this.#findTools(inner, depth - 1, runnerOf));
    if (inner.problem !== undefined) scan.fail(inner.problem);
  }
}

/** Consumes a value, and calls `found` for each name at `path` in it. */
function* readNames(scan: JsonScan, path: ModelPath, found: (name: string) => void): Steps {
  const [keys, ...rest] = path;
  if (consumeNull(scan)) return;
  if (scan.peek() === OPEN_ARRAY) yield* readItems(scan, () => readNames(scan, path, found));
  else if (keys === undefined) found(readText(scan) ?? UNREADABLE_MODEL);
  else yield* readObjectInSteps(scan, keys, () => readNames(scan, rest, found));
}

/** Consumes a list. Nested lists are skipped, because no API uses them and they would allow unbounded recursion. */
function* readItems(scan: JsonScan, readItem: () => Steps): Steps {
  scan.enterArray();
  while (scan.nextItem()) {
    if (scan.peek() === OPEN_ARRAY) scan.skip();
    else yield* readItem();
    if (scan.isDue()) yield;
  }
}

/**
 * Matches model names that let the provider choose the model. These are presets, and the routers of OpenRouter, Azure,
 * Bedrock and Vertex AI.
 */
const ROUTER =
  /^openrouter\/(?!free$|.*-alpha$)[^/]+$|@preset\/|^model-router$|prompt-router\/|^model-optimizer/;

/**
 * Returns the models to check in addition to the requested one, or undefined if there are none. If any model of the
 * call is a router, the result also includes an unknown model.
 */
export function modelsBeside({
  model: requested,
  otherModels: listed,
}: Pick<CallFacts, 'model' | 'otherModels'>): readonly OtherModel[] | undefined {
  if (listed === undefined && !ROUTER.test(requested)) return undefined;
  const routed = [{ model: requested, role: 'fallback' } as const, ...(listed ?? [])]
    .filter(({ model }) => ROUTER.test(model))
    // A fusion response reports only the last model that ran.
    .map(
      ({ model, role }): OtherModel => ({
        model: UNREADABLE_MODEL,
        role: model.startsWith('openrouter/fusion') ? 'unreported-helper' : role,
      }),
    );
  const others = [...(listed ?? []), ...routed].filter(({ model }) => model !== requested);
  return others.length === 0 ? undefined : others;
}
