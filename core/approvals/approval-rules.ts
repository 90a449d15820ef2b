// Which tool calls need a person's approval.

import { unconditionalActionsOf } from '../action/call-actions.ts';
import { hasUnparsedCommand } from '../action/call-commands.ts';
import { isUnrequestedWrite } from '../action/unrequested-write.ts';
import { unknownAddressesOf } from '../address/unknown-addresses.ts';
import type { Call } from '../call/call.ts';
import type { PolicyName } from '../denial/denial.ts';
import { coversCall, coversTool, matchingActions } from '../policy/agent-tools.ts';
import { policyOf, type ToolRule } from '../policy/plan.ts';
import { toCondition } from '../policy/restriction.ts';
import { actionsIn, toActionEntry } from '../policy/tool-list.ts';
import { readsAttribute, textsIn } from '../policy/when/when.ts';
import { partsWithActions, partsWithTexts, pathsReadBy } from './matched-parts.ts';

/** One entry of `requireApproval`. */
export type ApprovalRule = Pick<ToolRule, 'uncountedToolCalls'> & {
  readonly policy: PolicyName;
  readonly when: string | undefined;
  readonly isShadow: boolean;
  /** The entry's `defer`. */
  readonly isDeferred: boolean;
  /** Whether the call needs approval. A condition that cannot be evaluated counts as true. */
  appliesTo(call: Call): boolean;
  /** Explains why the rule applies to the call, apart from the tool's name. */
  reasonsFor(call: Call): ApprovalReasons;
  /** The commands or other parts of the arguments that made the rule apply. They are as confidential as the arguments. */
  matchedPartsOf(call: Call): string[];
  /** The arguments whose content may have made the rule apply, in the format of `pathsReadBy`. */
  decidingPathsOf(call: Call): string[][];
};

/** `labels` name the reasons, such as `action:Push`. `addresses` come from the arguments, and are as confidential. */
type ApprovalReasons = { readonly labels: readonly string[]; readonly addresses: readonly string[] };

/**
 * Returns the approval rules of these policies. Enforced rules come first, so that the caller can use the first match.
 */
export function approvalRulesOf(tools: readonly ToolRule[]): ApprovalRule[] {
  return tools
    .toSorted((a, b) => Number(a.shadow) - Number(b.shadow))
    .flatMap((rule) =>
      (rule.requireApproval ?? []).map(({ tools: globs, when, defer = false }) => {
        const condition = when === undefined ? () => true : toCondition(when, rule);
        const appliesTo = (call: Call): boolean =>
          coversCall(globs, rule.agentTools, call) && condition(call);
        const readsAddresses = when !== undefined && readsAttribute(when, 'hasUnknownAddress');
        const readsRequest = when !== undefined && readsAttribute(when, 'isUnrequestedWrite');
        const reasonsFor = (call: Call): ApprovalReasons => ({
          labels: [
            ...actionLabelsOf(globs, call),
            ...(readsRequest && isUnrequestedWrite(call) === true ? ['unrequested write'] : []),
          ],
          addresses: (readsAddresses && unknownAddressesOf(call, rule.knownDomains)) || [],
        });
        return {
          policy: policyOf(rule),
          when,
          isShadow: rule.shadow,
          isDeferred: defer,
          uncountedToolCalls: rule.uncountedToolCalls,
          appliesTo,
          reasonsFor,
          matchedPartsOf: (call: Call) => [
            ...partsWithActions(call, matchingActions(globs, call)),
            ...partsWithTexts(call, searchedTextsOf(when)),
          ],
          decidingPathsOf: (call: Call) => {
            const isNamed =
              coversTool(globs, rule.agentTools, call) ||
              actionsIn(globs).some((action) => unconditionalActionsOf(call).includes(action));
            return isNamed ? pathsReadBy(when ?? '') : [[]];
          },
        };
      }),
    );
}

/** Whether the call needs approval, and every enforced rule that says so defers it. */
export function isDeferred(rules: readonly ApprovalRule[], call: Call): boolean {
  const applies = (isDeferring: boolean): boolean =>
    rules.some((rule) => !rule.isShadow && rule.isDeferred === isDeferring && rule.appliesTo(call));
  return applies(true) && !applies(false);
}

/** The strings that a condition may search for in the arguments. */
function searchedTextsOf(when: string | undefined): string[] {
  const texts = (when !== undefined && textsIn(when)) || [];
  return texts.flatMap(({ text, attribute }) => (attribute === undefined ? text : []));
}

function actionLabelsOf(globs: readonly string[], call: Call): string[] {
  const labels = matchingActions(globs, call).map(toActionEntry);
  return labels.length > 0 && hasUnparsedCommand(call) ? ['command cannot be parsed'] : labels;
}
