// Converts policies to the documents that a replica sends to sidecars, which may run version 0.7.
//
// A sidecar of 0.7 ignores a policy that it cannot parse, and every version uses the first valid document of a policy.
// A policy that 0.7 cannot parse is therefore followed by a fallback document that selects the same agents and denies
// their calls. If the newer field only refines a rule, the fallback is a copy without that field, so that 0.7 still
// enforces the rule.

import { ACTIONS } from '../action/actions.ts';
import { parseJsonText } from '../common/json-text.ts';
import { isMap, listOf, mapOf } from '../common/plain-value.ts';
import { findActionEntries } from './rules/action-rules.ts';
import { enforcesLimit, toStandIn } from './stand-in.ts';
import { actionsIn } from './tool-list.ts';

type Fields = Readonly<Record<string, unknown>>;

/** A field, value or `when` attribute that the oldest supported sidecar rejects. */
type NewerField = {
  isIn(spec: Fields): boolean;
  /** Returns the spec without the field. Define it only if the field merely refines a rule. */
  readonly remove?: (spec: Fields) => Fields;
};

/** What the oldest supported sidecar can read. */
export type OldestSidecar = {
  readonly actions: readonly string[];
  readonly newerFields: readonly NewerField[];
};

/** Each addition to the policy language needs a row in `newerFields`, unless it is an action. */
const SIDECAR_OF_0_7: OldestSidecar = {
  actions: [
    ...['DeleteFiles', 'SendMail', 'MakePayments', 'ForcePush', 'Push'],
    ...['SendMessage', 'ChangeAccess', 'DeleteData', 'Publish'],
  ],
  newerFields: [
    {
      isIn: ({ requireApproval }) => listOf(requireApproval).some((rule) => 'defer' in mapOf(rule)),
      remove: (spec) => ({
        ...spec,
        requireApproval: listOf(spec.requireApproval).map((rule) => ({ ...mapOf(rule), defer: undefined })),
      }),
    },
    { isIn: (spec) => 'denialMessage' in spec, remove: ({ denialMessage: _, ...spec }) => spec },
  ],
};

/** Matches every policy that has a rule for all tools, and a few others. */
const MAY_COVER_ALL_TOOLS = /"allowedTools"|"ToolCalls"|"[Tt]ool"[,\]]|"[*?]+"/;

/**
 * Returns the documents to send to sidecars for one published document. A policy that means the same to every version
 * is sent unchanged.
 */
export function toSidecarDocuments(published: string, oldest = SIDECAR_OF_0_7): string[] {
  const text = withoutScope(withAgentTools(published));
  const document = mapOf(parseJsonText(text));
  const spec = mapOf(document.spec);
  const actions = new Set(actionsIn(findActionEntries(spec).map(({ entry }) => entry)));
  const requiredActions = [...actions].filter((action) => !oldest.actions.includes(action));
  const fields = oldest.newerFields.filter((field) => field.isIn(spec));
  if (requiredActions.length + fields.length === 0) return [text];
  // A sidecar only warns about an unknown action and skips its rule, so the document must require the action.
  const own = requiredActions.length === 0 ? text : JSON.stringify({ ...document, requiredActions });
  if (requiredActions.length === 0 && fields.every(({ remove }) => remove !== undefined)) {
    const older = fields.reduce((rest, { remove }) => remove?.(rest) ?? rest, spec);
    return [own, JSON.stringify({ ...document, spec: older })];
  }
  const isEnforced = spec.mode !== 'Shadow' || enforcesLimit(spec);
  return isEnforced ? [own, toStandIn(document, 'upgrade-the-sidecar')] : [own];
}

/** Returns the policy in a document that a replica sent. It stays invalid if it requires an unknown action. */
export function fromSidecarDocument(document: unknown): unknown {
  const { requiredActions, ...policy } = mapOf(document);
  const isKnown = (name: unknown): boolean => ACTIONS.some((action) => action === name);
  return Array.isArray(requiredActions) && requiredActions.every(isKnown) ? policy : document;
}

/** Spells out the default of `governAgentTools`, because a sidecar of 0.7 has another one. */
function withAgentTools(text: string): string {
  if (!MAY_COVER_ALL_TOOLS.test(text)) return text;
  const document = mapOf(parseJsonText(text));
  if (!isMap(document.spec) || document.spec.governAgentTools !== undefined) return text;
  return JSON.stringify({ ...document, spec: { ...document.spec, governAgentTools: 'All' } });
}

/** Removes the `scope` of budgets. Only owners lease from the hub, and to a sidecar such a budget is like any other. */
function withoutScope(text: string): string {
  if (!text.includes('"scope"')) return text;
  const document = mapOf(parseJsonText(text));
  const spec = mapOf(document.spec);
  const limits = listOf(spec.limits).map(mapOf);
  if (limits.every(({ budget }) => mapOf(budget).scope === undefined)) return text;
  const unscoped = limits.map((limit) =>
    isMap(limit.budget) ? { ...limit, budget: { ...limit.budget, scope: undefined } } : limit,
  );
  return JSON.stringify({ ...document, spec: { ...spec, limits: unscoped } });
}
