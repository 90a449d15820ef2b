// Follows docs/guides/openclaw.md#try-a-policy: runs each of its commands, and looks for the text that the page
// shows after it.

import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { FLYBALL } from '../../cli/flyball.ts';
import { createFolder } from '../../folder.ts';
import type { Outcome } from '../outcome.ts';
import { runInHome } from '../run-client.ts';
import { ANSWER } from '../trial.ts';
import { startWorld } from './trial.ts';

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), 'utf8');

/**
 * Returns the walk-through section, up to the next heading of the same level, because other sections also contain
 * commands.
 */
function readSection(): string {
  const sections = read('../../../docs/guides/openclaw.md').split(/^## /m);
  const section = sections.find((text) => text.startsWith('Try a policy\n'));
  if (section === undefined) throw new Error('the guide has no section "Try a policy"');
  return section;
}

/**
 * The install command needs a registry and is not run, so check that the page names the version that is installed here.
 */
export async function followGuide(path: string): Promise<Outcome> {
  const [install, ...blocks] = readSection().matchAll(/^```(sh|text)\n(.*?)\n```$/gms);
  const { openclaw } = JSON.parse(read('../package.json')).dependencies;
  const failures = install?.[2]?.endsWith(` openclaw@${openclaw}`) ? [] : ['installs another version'];
  const { surroundings, close } = await startWorld([], `${dirname(FLYBALL)}:${path}`);
  const home = createFolder({});
  const printed: string[] = [];
  try {
    for (const [, kind, block = ''] of blocks) {
      if (kind === 'sh') printed.push((await runInHome(['sh', '-c', block], home, surroundings)).text);
      else if (!printed.at(-1)?.includes(block)) failures.push(`did not print "${block}"`);
    }
  } finally {
    home.remove();
    await close();
  }
  const text = printed.join('\n');
  if (!text.includes(ANSWER) || surroundings.provider.exchanges.length !== 1)
    failures.push('the model must answer once');
  return { cell: failures.length > 0 ? `FAILED: ${failures.join(', ')}` : 'as written', failures, text };
}
