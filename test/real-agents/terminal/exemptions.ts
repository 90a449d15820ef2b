// Compares the commands that the always-on wrapper starts without a sidecar with a real agent's help.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { runLine } from './session.ts';
import type { Workstation } from './workstation.ts';

const WRAPPER = readFileSync(join(import.meta.dirname, '../../../deploy/user/agent-wrapper'), 'utf8');

/** Lists the exempt subcommands that the agent does not have. It would send those to a model, as a prompt. */
export async function findUnknownExemptions(workstation: Workstation): Promise<string[]> {
  const [name] = workstation.agent.command;
  const patterns = [...WRAPPER.matchAll(new RegExp(` ${name}:(\\w[\\w-]*):([\\w-]*)`, 'g'))];
  if (patterns.length === 0 && new RegExp(`\\b${name}\\b`).test(WRAPPER))
    return [`failed to parse the wrapper's patterns for ${name}`];
  const paths = patterns.map(([, ...words]) => [name, ...words.filter(Boolean)]);
  const unknown: string[] = [];
  for (const [parent, children] of Map.groupBy(paths, (words) => words.slice(0, -1).join(' '))) {
    await runLine(workstation, `${parent} --help >~/help 2>&1`);
    const [, commands = ''] = readFileSync(workstation.folder.pathOf('home/help'), 'utf8').split(
      /^Commands:/m,
    );
    for (const words of children)
      if (!new RegExp(`^  (?:${parent} )?${words.at(-1)}[\\s|]`, 'm').test(commands))
        unknown.push(`the wrapper exempts "${words.join(' ')}", which is not in the agent's help`);
  }
  return unknown;
}
