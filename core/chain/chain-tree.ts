// The index of the chain cache. It is a trie keyed first by a call's attributes, and then by the results of `when`
// conditions.

import { actionsOfCall } from '../action/call-actions.ts';
import type { Call, KeyPart } from '../call/call.ts';
import { idOfValue, valueOfPart } from '../call/custom-parts.ts';
import type { CallCondition } from '../policy/when/when.ts';

/** An attribute that distinguishes calls. `verifiedUser` is the user if verified, and otherwise empty. */
export type ChainPart =
  KeyPart | 'actions' | 'agentAlias' | 'kind' | 'isTool' | 'isNamedInBody' | 'verifiedUser' | 'toolNames';

/**
 * The conditions to evaluate for a call. They are grouped so that each group's results fit into one integer bitmask.
 */
export type ConditionGroups = readonly (readonly CallCondition[])[];

export const NO_CONDITIONS: ConditionGroups = [];

const GROUP_SIZE = 30;

/** Splits conditions into groups. */
export function toConditionGroups(conditions: readonly CallCondition[]): ConditionGroups {
  const starts = Array.from({ length: Math.ceil(conditions.length / GROUP_SIZE) }, (_, i) => i * GROUP_SIZE);
  return starts.map((start) => conditions.slice(start, start + GROUP_SIZE));
}

/**
 * Where to insert a leaf. `groups` are the conditions that select it, and `weight` is its contribution to the tree's
 * size.
 */
type Placement = { readonly groups: ConditionGroups; readonly weight: number };

/** A node of the trie. `next` is keyed by an attribute value, or by the result bits of a group. */
type Branch<Leaf> = {
  readonly next: Map<string | number, Branch<Leaf>>;
  /** The conditions to evaluate next. Set only on the node that follows the last attribute. */
  groups: ConditionGroups;
  leaf: Leaf | undefined;
};

/**
 * A trie of call attributes, which avoids building a key for each lookup. `parts` must be the same for all calls. Calls
 * with equal values for those parts must have the same conditions. Conditions are evaluated on every lookup, because
 * their inputs (such as a path or a token count) have too many values to index.
 */
export class ChainTree<Leaf> {
  /** The sum of the weights given to `add`. */
  size = 0;
  readonly #root = createBranch<Leaf>();
  /**
   * A separate root for tool calls in model responses, which have different rules. This avoids an extra trie level for
   * every call.
   */
  readonly #fromModel = createBranch<Leaf>();
  readonly #wrappers = createBranch<Leaf>();

  /** Returns the leaf stored for this call's attributes and condition results, if there is one. */
  find(parts: readonly ChainPart[], call: Call): Leaf | undefined {
    let branch: Branch<Leaf> | undefined = this.#rootOf(call);
    for (const part of parts) {
      if (branch === undefined) return undefined;
      if (part !== 'toolNames') branch = branch.next.get(attributeOf(call, part));
      else for (const name of call.toolNames) branch = branch?.next.get(name);
    }
    if (branch === undefined || branch.groups.length === 0) return branch?.leaf;
    for (const group of branch.groups) branch = branch?.next.get(resultsOf(group, call));
    return branch?.leaf;
  }

  add(parts: readonly ChainPart[], call: Call, leaf: Leaf, { groups, weight }: Placement): void {
    let branch = this.#rootOf(call);
    for (const part of parts) {
      if (part !== 'toolNames') branch = childOf(branch, attributeOf(call, part));
      else for (const name of call.toolNames) branch = childOf(branch, name);
    }
    branch.groups = groups;
    for (const group of groups) branch = childOf(branch, resultsOf(group, call));
    branch.leaf = leaf;
    this.size += weight;
  }

  #rootOf({ isFromModel, isWrapper }: Call): Branch<Leaf> {
    if (isFromModel !== true) return this.#root;
    return isWrapper === true ? this.#wrappers : this.#fromModel;
  }
}

function attributeOf(call: Call, part: Exclude<ChainPart, 'toolNames'>): string {
  switch (part) {
    case 'actions':
      return actionsOfCall(call).join();
    case 'isTool':
      return String(isTool(call));
    case 'isNamedInBody':
      return String(call.isNamedInBody === true);
    case 'agentAlias':
      return call.agentAlias ?? '';
    case 'verifiedUser':
      return call.userVerified ? call.user : '';
    // Named access is faster: `call[part]` with many different names is a hash lookup.
    case 'tenant':
      return call.tenant;
    case 'agent':
      return call.agent;
    case 'user':
      return call.user;
    case 'kind':
      return call.kind;
    default:
      return idOfValue(valueOfPart(call, part));
  }
}

/** True for a tool call. An HTTP call is a tool call if its upstream is not a model provider. */
export function isTool({ kind, toolNames }: Call): boolean {
  return kind === 'Tool' || toolNames.length > 0;
}

/** Evaluates a group of conditions into a bitmask, one bit per condition. */
function resultsOf(group: readonly CallCondition[], call: Call): number {
  let bits = 0;
  for (const condition of group) bits = (bits << 1) | (condition(call) ? 1 : 0);
  return bits;
}

function createBranch<Leaf>(): Branch<Leaf> {
  return { next: new Map(), groups: NO_CONDITIONS, leaf: undefined };
}

function childOf<Leaf>(branch: Branch<Leaf>, value: string | number): Branch<Leaf> {
  const known = branch.next.get(value);
  if (known !== undefined) return known;
  const added = createBranch<Leaf>();
  branch.next.set(value, added);
  return added;
}
