// Adapts the example policy that asks before risky actions, for `flyball init` and `flyball always-on`.

import type { Policy } from '../../core/policy/policy.ts';
import { describeProblem } from '../../core/policy/problem.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { boolean } from '../../lib/runtime/setting-parsers.ts';
import { readTextFileSync } from '../../lib/runtime/text-file.ts';
import type { Terminal } from '../command/command.ts';
import { toFlow, toName } from '../policy/policy-draft.ts';
import { parsePolicyFiles } from '../policy/policy-yaml.ts';
import { findRiskyTools } from './shipped-files.ts';

const MAX_LINE = 1_024;
const NO_DOMAINS = 'none';

/** The name of the policy's own file in a folder. */
export const RISKY_TOOLS_FILE = 'risky-tools.yaml';

export const ASK = {
  flag: '--ask',
  parser: boolean(),
  doc: 'Add the rules against prompt injection, which ask you before risky actions, such as a push.',
} as const;

/** Explains the policy above a prompt. */
export const RISKY_TOOLS_OFFER =
  'Flyball can also ask you before a push, a deployment, a payment, a deletion, a\n' +
  'change of access, or a call that you did not ask for. This removes the\n' +
  "provider's own tools, except web search.\n";

/** Whether a policy is a copy of the example, which the user may have edited. */
export function isRiskyTools({ name }: Policy): boolean {
  return name.endsWith('risky-tools');
}

/**
 * Returns the policy, with `prefix` before its name. `domains` are not validated.
 * @throws Problem if the example is not installed.
 */
export function renderRiskyTools(prefix: string, domains: readonly string[] = []): string {
  const example = findRiskyTools();
  if (example === undefined)
    throw new Problem(
      'UNAVAILABLE',
      `${ASK.flag} needs the examples of the npm package, which are not installed`,
    );
  return readTextFileSync(example)
    .replace(/(?<=^metadata: \{name: )[\w-]+/m, (name) => toName(`${prefix}-${name}`))
    .replace(/knownDomains:.*/, (line) =>
      domains.length === 0 ? `# ${line}` : `knownDomains: ${toFlow([...domains])}`,
    );
}

/** Like `renderRiskyTools`, but prompts for domains until they are valid. */
export async function promptForRiskyTools(prefix: string, terminal: Terminal): Promise<string> {
  for (;;) {
    const typed = await terminal.readLine(`Your company's domains, such as example.com [${NO_DOMAINS}]: `);
    const domains = new Set(typed.toLowerCase().match(/[^\s,]+/g));
    domains.delete(NO_DOMAINS);
    const text = renderRiskyTools(prefix, [...domains]);
    const load = parsePolicyFiles([{ name: RISKY_TOOLS_FILE, text }], 'new');
    const [problem] = load.kind === 'broken' ? load.problems : [];
    // Without domains there is nothing to correct, and the input may have ended.
    if (problem === undefined || domains.size === 0) return text;
    terminal.err(`${toPrintable(describeProblem(problem), MAX_LINE)}\n`);
  }
}
