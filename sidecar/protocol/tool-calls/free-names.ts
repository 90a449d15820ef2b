// Tells the names that a program takes from its surroundings from those that it declares.

import type { Token } from './program-tokens.ts';

const KEYWORDS: ReadonlySet<string> = new Set(
  `arguments async await break case catch class const continue debugger default delete do else extends false finally for
  function if in instanceof let new null of return static super switch this throw true try typeof undefined var void while
  yield`.split(/\s+/),
);
const DECLARES = /^(?:const|let|var|function|class)$/;
/** The parentheses after these hold no parameters, although a block follows them. */
const STATEMENTS = /^(?:if|for|await|while|switch)$/;

export type Names = {
  /** The position of each use of a name that is declared nowhere, in order. */
  readonly free: readonly number[];
  /** The names that are declared as anything but a function that the program spells out. */
  readonly values: ReadonlySet<string>;
};

/** Scopes are ignored: a name that is declared anywhere is declared everywhere. Takes linear time. */
export function namesIn(tokens: readonly Token[]): Names {
  const textAt = (at: number): string => (tokens[at]?.kind === 'string' ? '' : (tokens[at]?.text ?? ''));
  const uses = tokens.flatMap(({ kind }, at) => (kind === 'word' && isVariable(textAt, at) ? [at] : []));
  const { bound, closers } = findPatterns(
    tokens.length,
    textAt,
    new Set(uses.filter((at) => textAt(at + 1) !== '(')),
  );
  const hasBody = (at: number): boolean =>
    textAt(at + 1) === '(' && textAt((closers.get(at + 1) ?? at) + 1) === '{';
  const isFunction = (at: number): boolean => {
    // A method declares no name.
    if (hasBody(at)) return textAt(at - (textAt(at - 1) === '*' ? 2 : 1)) === 'function';
    const start = at + (textAt(at + 2) === 'async' ? 3 : 2);
    const isArrow = isArrowAt(textAt, (closers.get(start) ?? start) + 1);
    return isAssigned(textAt, at) && (isArrow || textAt(start) === 'function');
  };
  const functions = new Set(uses.filter(isFunction).map(textAt));
  const isValue = (at: number): boolean =>
    bound.has(at) || DECLARES.test(textAt(at - 1)) || isAssigned(textAt, at) || isArrowAt(textAt, at + 1);
  const values = new Set(uses.filter((at) => isValue(at) && !functions.has(textAt(at))).map(textAt));
  const isDeclared = (at: number): boolean => values.has(textAt(at)) || functions.has(textAt(at));
  return { free: uses.filter((at) => !isDeclared(at) && !hasBody(at)), values };
}

/** The code at a position; empty for a string. */
type TextAt = (at: number) => string;

function isVariable(textAt: TextAt, at: number): boolean {
  const before = textAt(at - 1);
  const isKey = textAt(at + 1) === ':' && (before === '{' || before === ',');
  return !isKey && before !== '.' && before !== '?.' && !KEYWORDS.has(textAt(at));
}

function isArrowAt(textAt: TextAt, at: number): boolean {
  return textAt(at) === '=' && textAt(at + 1) === '>';
}

function isAssigned(textAt: TextAt, at: number): boolean {
  return textAt(at + 1) === '=' && textAt(at + 2) !== '=' && textAt(at + 2) !== '>';
}

/** Pairs the brackets, and finds the uses that are bound by a list of parameters or by a destructuring. */
function findPatterns(length: number, textAt: TextAt, uses: ReadonlySet<number>) {
  const closers = new Map<number, number>();
  const bound: number[][] = [];
  const unbound: number[] = [];
  const open: { readonly at: number; readonly unbound: number }[] = [];
  for (let at = 0; at < length; at += 1) {
    if (uses.has(at)) unbound.push(at);
    if (/^[([{]$/.test(textAt(at))) open.push({ at, unbound: unbound.length });
    const start = /^[)\]}]$/.test(textAt(at)) ? open.pop() : undefined;
    if (start === undefined) continue;
    closers.set(start.at, at);
    if (isPattern(textAt, start.at, at)) bound.push(unbound.splice(start.unbound));
  }
  return { bound: new Set(bound.flat()), closers };
}

function isPattern(textAt: TextAt, start: number, end: number): boolean {
  const before = textAt(start - 1);
  if (textAt(end) !== ')') return DECLARES.test(before) || (before === ',' && isAssigned(textAt, end));
  return isArrowAt(textAt, end + 1) || (textAt(end + 1) === '{' && !STATEMENTS.test(before));
}
