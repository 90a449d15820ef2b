// Where chains are found: by one attribute of the call after the other, and then by what expressions say of it.

import type { Call, KeyPart } from '../call/call.ts';
import type { Condition } from '../policy/when/when.ts';

/** What tells calls apart; `verifiedUser` is the user where it is proven. */
export type ChainPart = KeyPart | 'kind' | 'isTool' | 'pathTool' | 'verifiedUser' | 'toolNames';

/** What is asked of a call beside its attributes: conditions in groups whose answers fit in one whole number. */
export type Questions = readonly (readonly Condition[])[];

export const NO_QUESTIONS: Questions = [];

const GROUP_SIZE = 30;

/** The questions that these conditions make. */
export function toQuestions(conditions: readonly Condition[]): Questions {
  const starts = Array.from({ length: Math.ceil(conditions.length / GROUP_SIZE) }, (_, i) => i * GROUP_SIZE);
  return starts.map((start) => conditions.slice(start, start + GROUP_SIZE));
}

/** What comes next on the way: an attribute, or answers. */
type Branch<Leaf> = {
  readonly next: Map<string | number, Branch<Leaf>>;
  /** Behind the last attribute: what is asked of the call then. */
  questions: Questions;
  leaf: Leaf | undefined;
};

/**
 * A tree, so that no key has to be put together for a look-up. `parts` are the same for all calls, and calls that agree
 * in them are asked the same questions. Questions are asked anew for each call: what they look at, such as a path or a
 * number of tokens, has so many values that it would fill the tree.
 */
export class ChainTree<Leaf> {
  /** How often something was added. */
  size = 0;
  readonly #root = createBranch<Leaf>();
  /** Other rules hold for tool calls in the answers of models. As a part, that would cost every call a look-up. */
  readonly #fromModel = createBranch<Leaf>();

  /** What was added for a call that agrees with this one in all parts and answers. */
  find(parts: readonly ChainPart[], call: Call): Leaf | undefined {
    let branch: Branch<Leaf> | undefined = this.#rootOf(call);
    for (const part of parts) {
      if (branch === undefined) return undefined;
      if (part !== 'toolNames') branch = branch.next.get(attributeOf(call, part));
      else for (const name of call.toolNames) branch = branch?.next.get(name);
    }
    if (branch === undefined || branch.questions.length === 0) return branch?.leaf;
    for (const group of branch.questions) branch = branch?.next.get(answersTo(group, call));
    return branch?.leaf;
  }

  add(parts: readonly ChainPart[], call: Call, leaf: Leaf, questions: Questions): void {
    let branch = this.#rootOf(call);
    for (const part of parts) {
      if (part !== 'toolNames') branch = grown(branch, attributeOf(call, part));
      else for (const name of call.toolNames) branch = grown(branch, name);
    }
    branch.questions = questions;
    for (const group of questions) branch = grown(branch, answersTo(group, call));
    branch.leaf = leaf;
    this.size += 1;
  }

  #rootOf({ isFromModel }: Call): Branch<Leaf> {
    return isFromModel === true ? this.#fromModel : this.#root;
  }
}

function attributeOf(call: Call, part: Exclude<ChainPart, 'toolNames'>): string {
  switch (part) {
    case 'isTool':
      return String(isTool(call));
    case 'pathTool':
      return call.pathTool === undefined ? '' : `/${call.pathTool}`;
    case 'verifiedUser':
      return call.userVerified ? call.user : '';
    // By name, since `call[part]` with many names is a search in a table.
    case 'tenant':
      return call.tenant;
    case 'agent':
      return call.agent;
    case 'user':
      return call.user;
    default:
      return call[part];
  }
}

/** Is this the call of a tool? Over HTTP it is one whose upstream is no model provider. */
export function isTool({ kind, toolNames }: Call): boolean {
  return kind === 'Tool' || toolNames.length > 0;
}

/** A bit for each condition of a group. */
function answersTo(group: readonly Condition[], call: Call): number {
  let bits = 0;
  for (const condition of group) bits = (bits << 1) | (condition(call) ? 1 : 0);
  return bits;
}

function createBranch<Leaf>(): Branch<Leaf> {
  return { next: new Map(), questions: NO_QUESTIONS, leaf: undefined };
}

function grown<Leaf>(branch: Branch<Leaf>, value: string | number): Branch<Leaf> {
  const known = branch.next.get(value);
  if (known !== undefined) return known;
  const added = createBranch<Leaf>();
  branch.next.set(value, added);
  return added;
}
