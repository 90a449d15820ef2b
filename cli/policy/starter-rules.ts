// The rules that `flyball init` and the limit flags of `flyball run` have in common.

import { type DraftRule, findRuleProblem, toHardCap } from './policy-draft.ts';

/** The time zone of this machine, or UTC if it is not valid in a policy. */
export function localTimeZone(): string {
  const { timeZone = 'UTC' } = new Intl.DateTimeFormat().resolvedOptions();
  const entry = { name: 'day', unit: 'USD', budget: { limit: '1', period: 'Day', timeZone } } as const;
  return findRuleProblem({ list: 'limits', entry, comments: [] }) === undefined ? timeZone : 'UTC';
}

/** Returns a rule that caps each agent at `count` model calls in any minute. `count` is not validated. */
export function callRateRule(count: string): DraftRule {
  const rates = [{ limit: /^\d{1,15}$/.test(count) ? Number(count) : count, window: '1m' }];
  return toHardCap({
    list: 'limits',
    entry: { name: 'calls', match: { kinds: ['LLM'] }, per: ['agent'], unit: 'Requests', rates },
    comments: ['Slows down a looping agent. A call that exceeds the limit is held briefly or denied.'],
  });
}
