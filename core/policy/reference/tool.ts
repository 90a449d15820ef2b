// The chapter on tools of the field reference, from the same tables that decisions read.

import { ACTION_SETS, ACTIONS } from '../../action/actions.ts';
import { MAX_SHELL_LENGTH, SHELL_TOOLS } from '../../action/argument-actions.ts';

/** The chapter in Markdown. */
export function renderTools(): string {
  const rows = ACTIONS.map((action) => {
    const { tools, programs, more } = ACTION_SETS[action];
    return `| \`${action}\` | ${codes(tools).join(', ')} | ${[...codes(programs), more].join(', ')} |`;
  });
  return `## Tools

\`\`\`yaml
spec:
  restrictedTools: ["drop_*"]
  restrictedCalls:
  - {tools: [refund], when: 'call.args.amount > 100'}
  restrictedActions: [DeleteFiles, ForcePush]
  hideRestrictedTools: true
  governAgentTools: All
  limits:
  - {name: each-tool, per: [tool], unit: ToolCalls, rates: [{limit: 100, window: 1h}]}
  longRunning:
  - {tools: [build_report], after: 30s}
\`\`\`

The model is not offered \`drop_table\` and \`delete_file\` (one of DeleteFiles), and their calls are denied.
\`refund\` is denied above 100, and without an amount.
\`Bash\` may run \`ls\`, but not \`rm\` or \`git push -f\`. Each tool has 100 calls an hour; without \`governAgentTools: All\`, \`Bash\` and other
tools inside the agent would not be counted. A call of \`build_report\` becomes a task after 30 s, if its caller asks for one.
More: [Tools](tools.md).

## Actions

\`restrictedActions\` recognizes these. Later versions may recognize more.

| action | tools, whatever their arguments | commands and arguments |
| --- | --- | --- |
${rows.join('\n')}

A name is recognized in each spelling (\`send_email\`, \`send-email\`, \`sendEmail\`), and after other words
(\`gmail_send_email\`).

Commands are read from the arguments \`command\`, \`cmd\`, \`commands\`, \`script\`, \`input\` and \`chars\` of these tools:
${codes(SHELL_TOOLS).join(', ')}; and of \`exec\`, its \`command\`.
Patches are read from \`apply_patch\`. A call of these tools is denied if its arguments cannot be read. It is also
denied if its commands are nested too deeply or have more than ${MAX_SHELL_LENGTH / 1_024} Ki characters.
[A shell line can hide what it does](tools.md#what-a-shell-line-can-hide).
`;
}

function codes(names: readonly string[]): string[] {
  return names.map((name) => `\`${name}\``);
}
