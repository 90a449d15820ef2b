// Writes docs/kubectl.md from the commands and checks of the plugin: node scripts/generate-kubectl-docs.ts

import { writeFileSync } from 'node:fs';
import { CHECKS } from '../cli/doctor/checks.ts';
import { KUBECTL_FLYBALL } from '../cli/kube/commands.ts';

const PAGE = `# kubectl flyball

For people who operate Flyball in a cluster. In a checkout:

\`\`\`sh
make build
export PATH="$PWD/bin:$PATH"     # kubectl finds its plugins there
kubectl flyball doctor
\`\`\`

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

| check | | what is wrong |
|---|---|---|
${CHECKS.map(({ name, severity, title }) => `| \`${name}\` | ${severity} | ${title} |`).join('\n')}

It must be allowed to list pods, namespaces, Deployments, StatefulSets, EndpointSlices, NetworkPolicies, ResourceQuotas, LimitRanges, Leases,
webhook configurations, CustomResourceDefinitions and policies in the whole cluster, and to forward ports of the operators. It reads no
Secret.
`;

writeFileSync(new URL('../docs/kubectl.md', import.meta.url), PAGE);
