// Offers the example policy that asks before risky actions, and adapts it to the user's domains.

import { describeProblem } from '../../core/policy/problem.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { readTextFileSync } from '../../lib/runtime/text-file.ts';
import type { Terminal } from '../command/command.ts';
import { toFlow, toName } from '../policy/policy-draft.ts';
import { parsePolicyFiles } from '../policy/policy-yaml.ts';

const MAX_LINE = 1_024;
const NO_DOMAINS = 'none';

/** Accepts the offer at the prompt for tools. A prompt of its own would hang a script that answers three prompts. */
export const ACCEPT = '+ask';

/** Shown above the prompt for tools. */
export const OFFER =
  'Flyball can also ask you before a push, a deployment, a payment, a deletion, a\n' +
  'change of access, or a call that you did not ask for. This removes the\n' +
  `provider's own tools, except web search. To enable it, enter ${ACCEPT} below,\n` +
  'alone or with the tools to deny.\n';

/** Prompts for domains until they are valid. Returns the policy in the file `example`, with `prefix` before its name. */
export async function promptForRiskyTools(
  example: string,
  prefix: string,
  terminal: Terminal,
): Promise<string> {
  const template = readTextFileSync(example).replace(/(?<=^metadata: \{name: )[\w-]+/m, (name) =>
    toName(`${prefix}-${name}`),
  );
  for (;;) {
    const typed = await terminal.readLine(`Your company's domains, such as example.com [${NO_DOMAINS}]: `);
    const domains = new Set(typed.toLowerCase().match(/[^\s,]+/g));
    domains.delete(NO_DOMAINS);
    const text = template.replace(/knownDomains:.*/, (line) =>
      domains.size === 0 ? `# ${line}` : `knownDomains: ${toFlow([...domains])}`,
    );
    const load = parsePolicyFiles([{ name: example, text }], 'new');
    const [problem] = load.kind === 'broken' ? load.problems : [];
    // Without domains there is nothing to correct, and the input may have ended.
    if (problem === undefined || domains.size === 0) return text;
    terminal.err(`${toPrintable(describeProblem(problem), MAX_LINE)}\n`);
  }
}
