// A command that ended without one governed call, and how its agent is led here.

import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import type { UsageRow } from '../../sidecar/records/usage-totals.ts';
import { leadOfCommand } from '../../wire/clients.ts';

const VARIABLES = PROVIDERS.flatMap(({ baseUrlVariables }) => baseUrlVariables.slice(0, 1));

/** What to say of it; '' where calls came. */
export function describeUngoverned(words: readonly string[], usage: readonly UsageRow[]): string {
  // A wrong path and a WebSocket are denied before anybody is called.
  if (usage.some(({ admitted, upstream }) => admitted > 0 || upstream !== 'unknown')) return '';
  return `flyball: nothing was governed: ${leadOfCommand(words) ?? usualLead()}\n`;
}

/** Made when it is needed: the words of a language take 50 ms and some memory to load. */
function usualLead(): string {
  const names = new Intl.ListFormat('en-GB', { type: 'disjunction' }).format(VARIABLES);
  return `an agent must read its address from ${names}`;
}
