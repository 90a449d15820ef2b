// Validates and compiles `when`: a CEL expression over the attributes of a call. The CEL library used here type-checks
// expressions and bounds its parsing, unlike @bufbuild/cel, which overflows the stack on deeply nested brackets.

import { type ASTNode, TypeError as CelTypeError, ParseError, type ParseResult } from '@marcbachmann/cel-js';
import { withoutParameters } from '../../call/arguments.ts';
import type { Call, CustomPart } from '../../call/call.ts';
import { combinationsOf } from '../../call/claim-list.ts';
import { isCustomPart } from '../../call/custom-parts.ts';
import { ATTRIBUTES, CallAttributes, DERIVED_ATTRIBUTES } from './attributes.ts';
import { environment } from './environment.ts';
import { USUAL_ELEMENTS } from './json.ts';
import { otherReadingsOf } from './spellings.ts';

/** The longest expression, in characters. */
export const MAX_SOURCE_LENGTH = 1_024;

const MACROS: readonly string[] = ['all', 'exists', 'exists_one', 'filter', 'map'];

/** Upper bounds for a node of the syntax tree. */
type Extent = {
  /** The number of names, operators and calls. A macro counts as if it were expanded for each element. */
  readonly parts: number;
  /** The number of elements that a macro would iterate over if it were applied to this node. */
  readonly length: number;
  /** The extent of the largest element. Absent for arguments, which may be nested to any depth. */
  readonly element?: Extent | undefined;
};

type Names = ReadonlyMap<string, Extent>;

const LITERAL: Extent = { parts: 0, length: 0 };
const ATTRIBUTE: Extent = { parts: 1, length: 0 };
const ARGUMENTS: Extent = { parts: 1, length: USUAL_ELEMENTS };
const CALL: Extent = { ...ARGUMENTS };

/** The allowed functions. Others take unbounded time: `matches` would run a pattern over the caller's text. */
const FUNCTIONS = ['has', 'size', 'int', 'double', 'startsWith', 'endsWith', 'contains', ...MACROS];

/** Hints, keyed by the library's error code. */
const HINTS: Readonly<Record<string, string>> = {
  expected_token: 'close every bracket, and include both branches of c ? a : b',
  invalid_logical_operand: 'each operand must be a boolean, such as a comparison',
  invalid_macro_argument: 'use has(call.args.a), "id" in call.args.a[0], or call.args.a.exists(x, x == "b")',
  limit_exceeded: 'use a shorter expression without map literals',
  no_matching_overload: 'use a form such as call.path.startsWith("/a") or call.args.a.exists(x, x == "b")',
  no_such_key: `the attributes of call are ${Object.keys(ATTRIBUTES).join(', ')}`,
  no_such_overload: 'compare strings with strings and numbers with numbers, and use a list after "in"',
  unexpected_character: 'use the operators ==, &&, || and !, and quote strings',
  unexpected_token: 'a value is missing here',
  unknown_variable: 'attributes must start with "call.", and strings must be quoted',
};

/**
 * The result of validating an expression.
 * - valid: `parts` is the expression's size, which counts towards the policy's total size limit.
 * - invalid: `message` is worded to follow the field path. `wasValid` is true if earlier versions may have accepted the
 *   expression.
 */
export type ReadWhen =
  | { readonly kind: 'valid'; readonly parts: number }
  | { readonly kind: 'invalid'; readonly message: string; readonly wasValid: boolean };

/**
 * The library's error codes for constructs that earlier versions allowed: has() on a field after an index, and `c ? 1 :
 * 1.5`.
 */
const ONCE_VALID: readonly string[] = ['invalid_macro_argument', 'incompatible_ternary_branches'];

/**
 * Validates an expression without evaluating it. The time is linear in the source length, which is capped at
 * MAX_SOURCE_LENGTH.
 */
export function readWhen(source: string): ReadWhen {
  try {
    return { kind: 'valid', parts: countParts(parse(source).ast) };
  } catch (error) {
    if (!isCelError(error)) throw error;
    const { code, summary, range } = error;
    const hint = Object.hasOwn(HINTS, code) ? `: ${HINTS[code]}` : '';
    return {
      kind: 'invalid',
      message: `is invalid at character ${(range?.start ?? 0) + 1}: ${summary}${hint}`,
      wasValid: ONCE_VALID.includes(code),
    };
  }
}

/**
 * Whether the expression is true for this call, for another reading of it (spellings.ts), or for any member of a list
 * claim that it reads. An evaluation error counts as true. Takes bounded time, never throws.
 */
export type CallCondition = (call: Call) => boolean;

/**
 * Compiles an expression. If `readWhen` finds it invalid, the condition is true for every call. The condition caches
 * its last result, because it is evaluated repeatedly for the same call while a chain is built. `knownDomains` are those
 * of the expression's policy.
 */
export function compileWhen(source: string, knownDomains?: readonly string[]): CallCondition {
  const expression = parseIfValid(source);
  if (expression === undefined) return () => true;
  const texts = textsBelow(expression.ast);
  const otherReadings = otherReadingsOf({
    tools: toolsIn(expression.ast),
    texts: texts.flatMap(({ text, attribute = 'path' }) =>
      ['tool', 'path'].includes(attribute) ? text : [],
    ),
    readsTool: readsBelow(expression.ast, ['tool']),
    readsPath: readsBelow(expression.ast, ['path']),
  });
  const agentTexts = texts.filter(({ attribute }) => attribute === 'agent');
  const claims = [...new Set(customPartsBelow(expression.ast))].filter((part) => part.startsWith('claim:'));
  const isTrue = (call: Call): boolean => evaluate(expression, call, knownDomains) !== false;
  const isTrueForMember = (call: Call): boolean =>
    claims.length === 0 ? isTrue(call) : (toCallPerMember(call, claims)?.some(isTrue) ?? true);
  let last: Call | undefined;
  let lastResult = false;
  return (call) => {
    if (call === last) return lastResult;
    const meant = withMeantAgent(call, agentTexts);
    const inBody = withoutParameters(call.args);
    const readings = inBody === undefined ? [meant] : [meant, { ...meant, args: inBody }];
    lastResult = readings.some((each) => isTrueForMember(each) || otherReadings(each).some(isTrueForMember));
    last = call;
    return lastResult;
  };
}

/** Returns one copy of the call per combination of these claims' members; undefined if there are too many. */
function toCallPerMember(call: Call, claims: readonly CustomPart[]): readonly Call[] | undefined {
  const choices = claims.flatMap((part) => {
    const list = call.keys?.[part];
    if (typeof list !== 'object') return [];
    // The list object stands in for its unknown members, so that evaluating them is an error.
    return [[part, list.gap === undefined ? list.members : [list, ...list.members]] as const];
  });
  if (choices.length === 0) return [call];
  return combinationsOf(choices)?.map((members) => ({ ...call, keys: { ...call.keys, ...members } }));
}

/**
 * Substitutes the agent's alias for its name if the expression refers to the alias. Evaluating both names would make an
 * exclusion such as `call.agent != "ALIAS"` true. `texts` are the strings that the expression compares the agent with.
 */
function withMeantAgent(call: Call, texts: readonly WrittenText[]): Call {
  const { agent, agentAlias } = call;
  if (agentAlias === undefined || texts.some(({ text, isWhole }) => isWhole && text === agent)) return call;
  const meansAlias = texts.some(({ text, isWhole }) =>
    isWhole ? text === agentAlias : agentAlias.includes(text) && !agent.includes(text),
  );
  return meansAlias ? { ...call, agent: agentAlias } : call;
}

/** Whether the expression can read this attribute of a call. */
export function readsAttribute(source: string, name: keyof typeof ATTRIBUTES): boolean {
  const expression = parseIfValid(source);
  const names = name === 'args' ? [name, ...DERIVED_ATTRIBUTES] : [name];
  return expression !== undefined && readsBelow(expression.ast, names);
}

function readsBelow(node: ASTNode, names: readonly string[]): boolean {
  // An index expression can compute the attribute name dynamically.
  return (
    (node.op === '.' && names.includes(node.args[1])) ||
    (node.op === '[]' && node.args[0].op === 'id') ||
    childrenOf(node).some((child) => readsBelow(child, names))
  );
}

/** The custom parts that the expression reads. */
export function customPartsIn(source: string): CustomPart[] {
  const expression = source.includes('keys') ? parseIfValid(source) : undefined;
  return expression === undefined ? [] : customPartsBelow(expression.ast);
}

/**
 * Returns the custom parts that this subtree reads through `call.keys["PART"]`.
 *
 * @throws ParseError for any other use of `call.keys`, because a call carries only the parts that policies name.
 */
function customPartsBelow(node: ASTNode): CustomPart[] {
  if (node.op === '[]' && isKeys(node.args[0])) {
    const { op, args: part } = node.args[1];
    if (op === 'value' && typeof part === 'string' && isCustomPart(part)) return [part];
  }
  if (!isKeys(node)) return childrenOf(node).flatMap(customPartsBelow);
  throw new ParseError(
    'call.keys requires a quoted label, claim or tag, such as call.keys["label:team"]',
    node,
  );
}

/** Uses the type inferred by the library, because an index or a macro can refer to `call.keys` in many ways. */
function isKeys(node: ASTNode): boolean {
  return 'checkedType' in node && String(node.checkedType) === ATTRIBUTES.keys[0];
}

/** The strings that the expression compares `call.tool` with. */
export function toolsNamedBy(source: string): string[] {
  const expression = parseIfValid(source);
  return expression === undefined ? [] : toolsIn(expression.ast);
}

function toolsIn(node: ASTNode): string[] {
  const children = childrenOf(node);
  const isTool = ({ op, args }: ASTNode): boolean =>
    op === '.' && args[0].args === 'call' && args[1] === 'tool';
  if (!children.some(isTool)) return children.flatMap(toolsIn);
  return children
    .flatMap((child) => (child.op === 'list' ? child.args : [child]))
    .flatMap(({ op, args }) => (op === 'value' && typeof args === 'string' ? [args] : []));
}

/**
 * A string literal in an expression. If it is compared directly with a call attribute, `attribute` names that
 * attribute. `isWhole` is true if it is compared with the entire value rather than a substring.
 */
export type WrittenText = {
  readonly text: string;
  readonly attribute: string | undefined;
  readonly isWhole: boolean;
};

/** All strings of an expression; undefined if it is invalid. */
export function textsIn(source: string): WrittenText[] | undefined {
  const expression = parseIfValid(source);
  return expression && textsBelow(expression.ast);
}

function textsBelow(node: ASTNode): WrittenText[] {
  const children = childrenOf(node).flatMap((child) => (child.op === 'list' ? child.args : [child]));
  const isWhole = ['==', '!=', 'in'].includes(node.op);
  const [attribute] = children.flatMap(({ op, args }) =>
    (isWhole || node.op === 'rcall') && op === '.' && args[0].args === 'call' && args[1] !== 'args'
      ? [args[1]]
      : [],
  );
  return children.flatMap((child) =>
    child.op === 'value' && typeof child.args === 'string'
      ? [{ text: child.args, attribute, isWhole }]
      : textsBelow(child),
  );
}

/** The expressions of the last `prepareWhen`. This cache only affects performance. */
let prepared: ReadonlyMap<string, ParseResult> = new Map();

/** The number of characters to parse per step, which takes a few milliseconds. */
const CHARACTERS_PER_STEP = 1_024;

/** Pre-parses expressions in short steps. The other functions reuse the results until this function is called again. */
export function* prepareWhen(sources: Iterable<string>): Generator<undefined, void> {
  const next = new Map<string, ParseResult>();
  let characters = 0;
  for (const source of sources) {
    if (next.has(source)) continue;
    characters += prepared.has(source) ? 1 : source.length;
    const expression = parseIfValid(source);
    if (expression !== undefined) next.set(source, expression);
    if (characters < CHARACTERS_PER_STEP) continue;
    characters = 0;
    yield;
  }
  prepared = next;
}

function parseIfValid(source: string): ParseResult | undefined {
  try {
    return parse(source);
  } catch (error) {
    if (isCelError(error)) return undefined;
    throw error;
  }
}

function isCelError(error: unknown): error is ParseError | CelTypeError {
  return error instanceof ParseError || error instanceof CelTypeError;
}

/** Error, typed with V8's `stackTraceLimit`. */
const ERRORS: ErrorConstructor & { stackTraceLimit?: number | undefined } = Error;

/** The attributes of the last evaluated call, cached because all expressions are evaluated for it in a row. */
let seen: { readonly of: Call; readonly knownDomains: unknown; readonly call: CallAttributes } | undefined;

/** Evaluates an expression for a call. Returns undefined on an evaluation error. */
function evaluate(expression: ParseResult, call: Call, knownDomains: readonly string[] | undefined): unknown {
  if (seen?.of !== call || seen.knownDomains !== knownDomains)
    seen = { of: call, knownDomains, call: new CallAttributes(call, knownDomains) };
  seen.call.allowance.reset();
  // Capturing an error's stack trace takes longer than the evaluation, and the trace is never read.
  const { stackTraceLimit } = ERRORS;
  ERRORS.stackTraceLimit = 0;
  try {
    return expression(seen);
  } catch {
    return undefined;
  } finally {
    ERRORS.stackTraceLimit = stackTraceLimit;
  }
}

/**
 * Parses and type-checks an expression.
 *
 * @throws one of the CEL library's errors if the expression is invalid.
 */
function parse(source: string): ParseResult {
  const known = prepared.get(source);
  if (known !== undefined) return known;
  if (source.length > MAX_SOURCE_LENGTH)
    throw new ParseError(`expression is longer than ${MAX_SOURCE_LENGTH} characters`);
  const expression = environment().parse(source);
  const nodes = [expression.ast];
  for (const node of nodes) {
    nodes.push(...childrenOf(node));
    // Otherwise each evaluation error would quote the expression, which takes longer than the evaluation.
    Object.defineProperty(node, 'input', { value: '' });
    denyLeftOut(node);
  }
  const { type, error } = expression.check();
  if (error !== undefined) throw error;
  customPartsBelow(expression.ast);
  nodes.forEach(denyMixedOrdering);
  if (type !== 'bool') throw new ParseError(`expression must be of type bool, not ${type}: add a comparison`);
  if (nodes.every(({ op, args }) => op !== 'id' || args !== 'call')) {
    throw new ParseError(
      'expression has the same result for every call: reference an attribute, such as call.user',
    );
  }
  return expression;
}

/**
 * Only a string of the arguments can stand for a number, but the library applies that overload to every string.
 *
 * @throws ParseError if the node orders a string and a number.
 */
function denyMixedOrdering(node: ASTNode): void {
  if (!['<', '<=', '>', '>='].includes(node.op)) return;
  const types = childrenOf(node).map((child) => ('checkedType' in child ? String(child.checkedType) : ''));
  if (types.includes('string') && (types.includes('int') || types.includes('double')))
    throw new ParseError(`no such overload: ${types.join(` ${node.op} `)}: ${HINTS.no_such_overload}`, node);
}

/**
 * Rejects features that the library supports but policies do not.
 *
 * @throws ParseError if the node uses such a feature.
 */
function denyLeftOut(node: ASTNode): void {
  const { op, args } = node;
  if ((op === 'call' || op === 'rcall') && !FUNCTIONS.includes(args[0]))
    throw new ParseError(`unsupported function ${args[0]}(): must be one of ${FUNCTIONS.join(', ')}`, node);
  // Reject map literals and empty lists: their element type is unknown, which crashes the library instead of producing
  // an error.
  if (op === 'map' || (op === 'list' && args.length === 0))
    throw new ParseError('map literals and empty lists are not supported: remove the literal', node);
}

/** Counts the nodes of a parsed expression, in linear time. */
function countParts(expression: ASTNode): number {
  return extentOf(expression, new Map()).parts;
}

/** The nodes directly below a node. */
function childrenOf(node: ASTNode): readonly ASTNode[] {
  switch (node.op) {
    case 'value':
    case 'id':
      return [];
    case '!_':
    case '-_':
      return [node.args];
    case '.':
    case '.?':
      return [node.args[0]];
    case 'call':
      return node.args[1];
    case 'rcall':
      return [node.args[1], ...node.args[2]];
    case 'map':
      return node.args.flat();
    default:
      return node.args;
  }
}

function extentOf(node: ASTNode, names: Names): Extent {
  if (node.op === 'value') return LITERAL;
  if (node.op === 'id') return names.get(node.args) ?? CALL;
  if (node.op === '.') return extentOfField(extentOf(node.args[0], names), node.args[1]);
  if (node.op === 'rcall' && MACROS.includes(node.args[0])) return extentOfMacro(node, names);
  const children = childrenOf(node).map((child) => extentOf(child, names));
  const own = node.op === 'list' ? 0 : 1;
  const parts = children.reduce((sum, child) => sum + child.parts, own);
  const largest = largestOf(children);
  switch (node.op) {
    case 'list':
      return { parts, length: children.length, element: largest };
    case '+':
      return { ...largest, parts, length: children.reduce((sum, child) => sum + child.length, 0) };
    case '?:':
      return { ...largest, parts };
    case '[]':
      return { ...(largest.element ?? largest), parts };
    default:
      return { parts, length: 0 };
  }
}

function extentOfField(owner: Extent, field: string): Extent {
  if (owner !== CALL) return { ...owner, parts: owner.parts + 1 };
  return field === 'args' ? ARGUMENTS : ATTRIBUTE;
}

function extentOfMacro(node: ASTNode & { op: 'rcall' }, names: Names): Extent {
  const [macro, receiver, [name, ...bodies]] = node.args;
  const range = extentOf(receiver, names);
  const element = { ...(range.element ?? range), parts: Math.max(1, range.element?.parts ?? 1) };
  const inner = new Map([...names, [String(name?.args), element]]);
  const body = bodies.map((each) => extentOf(each, inner));
  const perElement = body.reduce((sum, { parts }) => sum + parts, 1);
  return {
    parts: range.parts + 1 + range.length * perElement,
    length: range.length,
    element: macro === 'map' ? largestOf(body) : element,
  };
}

/** Returns the field-by-field maximum of these extents. */
function largestOf(extents: readonly Extent[]): Extent {
  const isNested = extents.some(({ element }) => element !== undefined);
  return {
    parts: Math.max(0, ...extents.map(({ parts }) => parts)),
    length: Math.max(0, ...extents.map(({ length }) => length)),
    element: isNested ? largestOf(extents.map((extent) => extent.element ?? extent)) : undefined,
  };
}
