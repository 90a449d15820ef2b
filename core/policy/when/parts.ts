// A static bound on the cost of an expression: each part takes bounded time, and macros multiply their parts.

import type { ASTNode } from '@marcbachmann/cel-js';
import { MAX_ELEMENTS } from './json.ts';

export const MACROS: readonly string[] = ['all', 'exists', 'exists_one', 'filter', 'map'];

/** Upper bounds for a node of the syntax tree. */
type Extent = {
  /** The number of names, operators and calls. A macro counts as if it were expanded for each element. */
  readonly parts: number;
  /** The number of elements that a macro would iterate over in this node. */
  readonly length: number;
  /** The extent of the largest element. Absent for arguments, which may be nested to any depth. */
  readonly element?: Extent | undefined;
};

type Names = ReadonlyMap<string, Extent>;

const LITERAL: Extent = { parts: 0, length: 0 };
const ATTRIBUTE: Extent = { parts: 1, length: 0 };
const ARGUMENTS: Extent = { parts: 1, length: MAX_ELEMENTS };
const CALL: Extent = { ...ARGUMENTS };

/** The parts of an expression that the library has parsed. Takes time linear in the expression. */
export function countParts(expression: ASTNode): number {
  return extentOf(expression, new Map()).parts;
}

/** The nodes directly below a node. */
export function childrenOf(node: ASTNode): readonly ASTNode[] {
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

/** The maximum of these extents in every field. */
function largestOf(extents: readonly Extent[]): Extent {
  const isNested = extents.some(({ element }) => element !== undefined);
  return {
    parts: Math.max(0, ...extents.map(({ parts }) => parts)),
    length: Math.max(0, ...extents.map(({ length }) => length)),
    element: isNested ? largestOf(extents.map((extent) => extent.element ?? extent)) : undefined,
  };
}
