// Renders who is blocked, in the words of the web UI.

import type { Blocked } from '../../core/page/page-api.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import type { OutputStyle } from '../command/output-style.ts';
import { wrapLine } from '../command/wrap.ts';

const MAX_LINES = 10;
const MAX_NAME = 80;
const MAX_SENTENCE = 1_000;

const STATES: Readonly<Record<Blocked['state'], string>> = {
  asks: 'asks',
  denied: 'denied',
  partly: 'partly denied',
  stopped: 'stopped',
};

/** Returns a heading, a paragraph for each cause and an empty line. Returns nothing if no agent is affected. */
export function blockedLines(all: readonly Blocked[], { columns }: OutputStyle): string[] {
  const blocked = all.filter(({ count }) => count > 0);
  if (blocked.length === 0) return [];
  const lines = blocked.slice(0, MAX_LINES).flatMap(({ agents, count, state, sentence }) => {
    const names = agents.map(({ namespace, name }) =>
      toPrintable(namespace === 'default' ? name : `${namespace}/${name}`, MAX_NAME),
    );
    const who = names.join(', ') + (count > names.length ? ` and ${count - names.length} more` : '');
    return wrapLine(`- ${who} (${STATES[state]}): ${toPrintable(sentence, MAX_SENTENCE)}`, columns);
  });
  const rest = blocked.length > MAX_LINES ? [`and ${blocked.length - MAX_LINES} more causes`] : [];
  return ['Blocked now:', ...lines, ...rest, ''];
}
