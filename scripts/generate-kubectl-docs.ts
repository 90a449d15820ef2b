// Writes docs/kubectl.md from the commands and checks of the plugin: node scripts/generate-kubectl-docs.ts

import { writeFileSync } from 'node:fs';
import { BEFORE_INSTALL_CHECKS } from '../cli/doctor/before-install.ts';
import type { Check } from '../cli/doctor/check.ts';
import { CHECKS } from '../cli/doctor/checks.ts';
import { KUBECTL_FLYBALL } from '../cli/kube/commands.ts';

function toTable(checks: readonly Check<never>[]): string {
  const rows = checks.map(({ name, severity, title }) => `| \`${name}\` | ${severity} | ${title} |`);
  return ['| check | | what is wrong |', '|---|---|---|', ...rows].join('\n');
}

const PAGE = `# kubectl flyball

For people who operate Flyball in a cluster.

## Install

\`\`\`sh
make plugin
install kubectl-flyball FOLDER     # any folder of your PATH: kubectl finds its plugins there
kubectl flyball --version
\`\`\`

That one file has 144 MiB, because Node is inside it. It runs without this checkout, on machines with the system and processor of the one
that built it. It needs kubectl, and on Linux the libraries of Node: glibc, libstdc++ and libatomic. After \`make build\`, \`bin/\` of the
checkout has the plugin too.

## Commands

It reaches the cluster through your own kubectl: its contexts, credentials and proxies are used, and nothing else is.

| command | does |
|---|---|
${KUBECTL_FLYBALL.commands.map(({ name, summary }) => `| \`${name}\` | ${summary} |`).join('\n')}

\`kubectl flyball COMMAND --help\` shows each with examples.

\`top\`, \`explain\` and \`audit\` read what operators and sidecars tell programs of their own pod alone, by \`kubectl port-forward\`. So
whoever may create \`pods/portforward\` in a namespace may read the limits and decisions there, and in the namespace of Flyball the
record of all policies. That right also makes [links to the page](page-access.md#links).

## What the doctor looks for

\`kubectl flyball doctor\` changes nothing. It prints a line for each finding: what is wrong, where, and the fix; with \`--json\` a line of
JSON. Its exit code is 1 when there is a mistake. A risk is said and does not change the exit code.

Causes come first, and what only follows from them is left out. When etcd is down, it prints that, and not also that operators, webhook and
sidecars fail. \`--json\` has those findings too, last, with the check that they follow from as \`cause\`.

The fix ends the line, and is a command for a shell in the checkout. Read the note before it first. Replace words in capitals, such as
\`CLASS\`. Where the doctor cannot know the cause, the command shows it. [Troubleshooting](troubleshooting.md) goes by symptom.

${toTable(CHECKS)}

It must be allowed to list pods, namespaces, Deployments, StatefulSets, EndpointSlices, NetworkPolicies, ResourceQuotas, LimitRanges, Leases,
webhook configurations, CustomResourceDefinitions and policies in the whole cluster, and to forward ports of the operators. It reads no
Secret.

## Before an installation

\`kubectl flyball doctor --before-install\` looks for what would make [\`helm install\`](kubernetes.md#the-chart) fail or hang. \`-n\` and
\`--release\` name another namespace and release than \`flyball\`. It stores nothing, and prints and ends as above.

${toTable(BEFORE_INSTALL_CHECKS)}

It judges the default values: a finding does not apply where yours differ, as with an etcd of your own. It does not know your images, and
does not look at room on nodes. Admission rules are tried only in a namespace that exists. The chart's pods meet the Pod Security
Standard \`restricted\`.
`;

writeFileSync(new URL('../docs/kubectl.md', import.meta.url), PAGE);
