// Converts policies to the documents that a replica sends to sidecars of any version.
//
// A sidecar up to 0.7 ignores a policy that it cannot parse, and every version uses the first valid document of a policy. Fields
// that only owners need are therefore removed. A policy that older sidecars still cannot parse is followed by a
// fallback document that selects the same agents and denies their calls. If the unsupported field only refines a rule, the
// fallback is a copy without that field, so that older sidecars still enforce the rule.

import { ACTIONS } from '../action/actions.ts';
import { parseJsonText } from '../common/json-text.ts';
import { isMap, listOf, mapOf } from '../common/plain-value.ts';
import { findActionEntries } from './rules/action-rules.ts';
import { customPartsOf } from './rules/key-rules.ts';
import { enforcesLimit, toStandIn } from './stand-in.ts';
import { actionsIn } from './tool-list.ts';
import { DERIVED_ATTRIBUTES } from './when/attributes.ts';

type Fields = Readonly<Record<string, unknown>>;

const ACTIONS_OF_0_5: readonly unknown[] = ['DeleteFiles', 'SendMail', 'MakePayments', 'ForcePush'];
const ACTIONS_OF_0_6 = [...ACTIONS_OF_0_5, 'Push', 'SendMessage', 'ChangeAccess', 'DeleteData'];

/** A cheap prefilter for fields that older sidecars do not support, which avoids parsing most documents. */
const MAY_BE_NEW =
  /"action:|"restrictedActions"|"knownDomains"|hasUnknownAddress|isUnrequestedWrite|deletesOnlyScratchFiles|"scope"|"uncountedToolCalls"|"planCeilingPercent"|"assumeMaxCost"|"tellModelAtPercent"|"overrides"|(label|claim|tag):|keys/i;

/** Matches every policy that has a rule for all tools, and a few others. */
const MAY_COVER_ALL_TOOLS = /"allowedTools"|"ToolCalls"|"[Tt]ool"[,\]]|"[*?]+"/;

/** Spells out the default of `governAgentTools`, because older sidecars have another one. */
function withAgentTools(text: string): string {
  if (!MAY_COVER_ALL_TOOLS.test(text)) return text;
  const document = mapOf(parseJsonText(text));
  if (!isMap(document.spec) || document.spec.governAgentTools !== undefined) return text;
  return JSON.stringify({ ...document, spec: { ...document.spec, governAgentTools: 'All' } });
}

/**
 * Returns the documents to send to sidecars for one published document. A policy that means the same to every version
 * is sent unchanged.
 */
export function toSidecarDocuments(published: string): string[] {
  const text = withAgentTools(published);
  if (!MAY_BE_NEW.test(text)) return [text];
  const document = mapOf(parseJsonText(text));
  const { knownDomains, ...spec } = mapOf(document.spec);
  const actions = actionsIn(findActionEntries(spec).map(({ entry }) => entry));
  const isNew =
    DERIVED_ATTRIBUTES.some((name) => text.includes(name)) ||
    [...actions, ...listOf(spec.restrictedActions)].some((action) => !ACTIONS_OF_0_5.includes(action));
  if (!isNew && actions.length === 0 && knownDomains === undefined) return withFallbacks(document, text);
  // Older sidecars would take an action for the name of a tool. A field that they reject makes them report the policy.
  const marked = { ...document, spec: { ...spec, knownDomains: knownDomains ?? [] } };
  if (isNew && (spec.mode !== 'Shadow' || enforcesLimit(spec)))
    return [
      ...withFallbacks(withRequiredActions(marked, actions)).slice(0, 1),
      toStandIn(document, 'upgrade-the-sidecar'),
    ];
  const own = withFallbacks(marked).slice(0, 1);
  // The policy may have been stored under 0.5, and an upgrade of the control plane must not deny all of its calls.
  const restricted = new Set([
    ...listOf(spec.restrictedActions),
    ...actionsIn(listOf(spec.restrictedTools).map(String)),
  ]);
  const restrictedActions = ACTIONS_OF_0_5.filter((action) => restricted.has(action));
  const older = { ...document, spec: restrictedActions.length > 0 ? { ...spec, restrictedActions } : spec };
  return [...own, ...withFallbacks(older)];
}

/**
 * Lists the newer actions in a field of the document. A sidecar only warns about an unknown action and skips its rule,
 * but it rejects an unknown field.
 */
function withRequiredActions(document: Fields, actions: readonly string[]): Fields {
  const requiredActions = [...new Set(actions)].filter((action) => !ACTIONS_OF_0_6.includes(action));
  return requiredActions.length === 0 ? document : { ...document, requiredActions };
}

/** Returns the policy in a document that a replica sent. It stays invalid if it requires an unknown action. */
export function fromSidecarDocument(document: unknown): unknown {
  const { requiredActions, ...policy } = mapOf(document);
  const isKnown = (name: unknown): boolean => ACTIONS.some((action) => action === name);
  return Array.isArray(requiredActions) && requiredActions.every(isKnown) ? policy : document;
}

/** Returns the document without the fields that only owners need, followed by the fallbacks for its optional fields. */
function withFallbacks(document: Fields, text = JSON.stringify(document)): string[] {
  const spec = mapOf(document.spec);
  const limits = listOf(spec.limits).map(mapOf);
  const without = (...fields: string[]): string =>
    JSON.stringify({
      ...document,
      spec: { ...spec, limits: limits.map((each) => withoutInBudget(each, fields)) },
    });
  const has = (field: string): boolean => limits.some(({ budget }) => mapOf(budget)[field] !== undefined);
  const own = [has('scope') ? without('scope') : text];
  const { uncountedToolCalls, ...older } = spec;
  if (uncountedToolCalls !== undefined) return [...own, ...withFallbacks({ ...document, spec: older })];
  const { planCeilingPercent, ...rest } = spec;
  if (planCeilingPercent !== undefined) {
    if (spec.mode !== 'Shadow') return [...own, toStandIn(document, 'upgrade-the-sidecar')];
    // A policy in Shadow mode can have enforced limits.
    return [...own, ...withFallbacks({ ...document, spec: rest })];
  }
  if (has('assumeMaxCost')) own.push(without('scope', 'assumeMaxCost'));
  if (has('tellModelAtPercent')) own.push(without('scope', 'assumeMaxCost', 'tellModelAtPercent'));
  const isNew = limits.some(({ overrides }) => overrides !== undefined) || customPartsOf(spec).length > 0;
  return isNew && enforcesLimit(spec) ? [...own, toStandIn(document, 'upgrade-the-sidecar')] : own;
}

function withoutInBudget(limit: Fields, fields: readonly string[]): Fields {
  const kept = Object.entries(mapOf(limit.budget)).filter(([name]) => !fields.includes(name));
  return limit.budget === undefined ? limit : { ...limit, budget: Object.fromEntries(kept) };
}
