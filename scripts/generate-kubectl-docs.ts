// Writes docs/kubectl.md from the commands and checks of the plugin: node scripts/generate-kubectl-docs.ts

import { writeFileSync } from 'node:fs';
import { BEFORE_INSTALL_CHECKS } from '../cli/doctor/before-install.ts';
import { type Check, SEVERITY_LABELS } from '../cli/doctor/check.ts';
import { CHECKS } from '../cli/doctor/checks.ts';
import { KUBECTL_FLYBALL } from '../cli/kube/commands.ts';

function toTable(checks: readonly Check<never>[]): string {
  const rows = checks.map(
    ({ name, severity, title }) => `| \`${name}\` | ${SEVERITY_LABELS[severity]} | ${title} |`,
  );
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

The plugin is one file of 144 MiB, because it contains Node. It runs without this checkout, on machines with the same
operating system and processor as the one that built it. It needs kubectl, and on Linux the libraries of Node: glibc,
libstdc++ and libatomic. After \`make build\`, the plugin is also in \`bin/\` of the checkout.

## Commands

The plugin reaches the cluster only through your own kubectl, with its contexts, credentials and proxies.

| command | does |
|---|---|
${KUBECTL_FLYBALL.commands.map(({ name, summary }) => `| \`${name}\` | ${summary} |`).join('\n')}

\`kubectl flyball COMMAND --help\` shows each with examples.

\`top\`, \`explain\` and \`audit\` use \`kubectl port-forward\`, because operators and sidecars serve this data only inside
their own pod. So anyone who may create \`pods/portforward\` in a namespace can read the limits and decisions there. In
Flyball's namespace, that right also gives access to the audit record, and can create
[links to the page](page-access.md#links).

## What the doctor looks for

\`kubectl flyball doctor\` changes nothing. It prints a line for each finding: what is wrong, where, and the fix; with \`--json\` a line of
JSON. Its exit code is 1 if there is an error. A warning does not change the exit code. In JSON their \`severity\` is \`mistake\` and \`risk\`.

The doctor prints causes first, and leaves out findings that are only their consequences. If etcd is down, it prints
that, but not that operators, webhook and sidecars fail. \`--json\` includes those findings at the end, with the causing
check in \`cause\`.

Each line ends with the fix: a shell command to run in the checkout. First read the note before it, and replace words in
capitals, such as \`CLASS\`. If the doctor cannot know the cause, the command shows it.
[Troubleshooting](troubleshooting.md) is ordered by symptom.

${toTable(CHECKS)}

The doctor needs the rights to list pods, namespaces, Deployments, StatefulSets, EndpointSlices, NetworkPolicies,
ResourceQuotas, LimitRanges, Leases,
webhook configurations, CustomResourceDefinitions and policies in the whole cluster, and to forward ports of the operators. It reads no
Secret.

## Before an installation

\`kubectl flyball doctor --before-install\` looks for anything that would make [\`helm install\`](kubernetes.md#the-chart)
fail or hang. \`-n\` and \`--release\` set a namespace and release other than \`flyball\`. It stores nothing. Its output and
exit code are as described above.

${toTable(BEFORE_INSTALL_CHECKS)}

The checks assume the default values, so a finding may not apply if yours differ, for example with your own etcd. They
do not cover your images or the free capacity of nodes. Admission rules are tested only if the namespace exists. The
chart's pods meet the Pod Security Standard \`restricted\`.
`;

writeFileSync(new URL('../docs/kubectl.md', import.meta.url), PAGE);
