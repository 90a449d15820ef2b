// The hint for a command that ended without any governed call.

import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import type { UsageRow } from '../../sidecar/records/usage-totals.ts';
import { standardProviders } from '../../wire/base-urls.ts';
import { setupHintOf } from '../../wire/clients.ts';

const VARIABLES = standardProviders(PROVIDERS).flatMap(({ baseUrlVariables }) =>
  baseUrlVariables.slice(0, 1),
);

/** Says how to point the agent at the sidecar; '' if any call arrived. */
export function describeUngoverned(words: readonly string[], usage: readonly UsageRow[]): string {
  // A wrong path and a WebSocket are denied before an upstream is known, so they do not count.
  if (usage.some(({ admitted, upstream }) => admitted > 0 || upstream !== 'unknown')) return '';
  return `flyball: nothing was governed: ${setupHintOf(words) ?? usualLead()}\n`;
}

/** Built lazily: loading the locale data takes 50 ms and some memory. */
function usualLead(): string {
  const names = new Intl.ListFormat('en-GB', { type: 'disjunction' }).format(VARIABLES);
  return `an agent must read its address from ${names}`;
}
