// `kubectl flyball doctor`: finds problems in an installation, or problems that would prevent installing, and prints
// the fixes.

import { Problem } from '../../lib/runtime/problem.ts';
import { boolean, string } from '../../lib/runtime/setting-parsers.ts';
import { NARROWING_FLAGS } from '../command/namespace-flags.ts';
import { BEFORE_INSTALL_CHECKS } from '../doctor/before-install.ts';
import { CHECKS, diagnose, runChecks, selectChecks } from '../doctor/checks.ts';
import { reportFindings } from '../doctor/report.ts';
import { clusterCommand } from './cluster-command.ts';
import { readInstallSnapshot } from './install-snapshot.ts';
import { KUBECTL_SETTINGS, Kubectl, NAMESPACE_SETTING } from './kubectl.ts';
import { describeMissingRights } from './missing-rights.ts';
import { readSnapshot } from './snapshot.ts';

export const clusterDoctor = clusterCommand({
  name: 'doctor',
  summary: 'diagnose problems with Flyball in this cluster, and suggest fixes',
  group: 'observe',
  exitCodes: { 1: 'an error was found; warnings do not count' },
  usage: ['doctor [--json]', 'doctor --before-install [-n NAMESPACE] [--release NAME] [--json]'],
  description:
    `Runs ${CHECKS.length} read-only checks. Each line describes a problem, its location and its fix. Findings that\n` +
    'are caused by another finding are omitted. The exit code is 1 if there is an error. A warning, such as for a single\n' +
    'replica, does not change the exit code. docs/reference/command-line.md#doctor-checks lists the checks.',
  examples: [
    ['kubectl flyball doctor', 'the current cluster'],
    ['kubectl flyball doctor --before-install', 'check that helm install would succeed'],
    ["kubectl flyball doctor --json | jq -r 'select(.cause | not).fix'", 'print only the fixes'],
  ],
  table: {
    json: {
      flag: '--json',
      parser: boolean(),
      default: 'false',
      doc: 'Print one line of JSON for each finding, including findings caused by another, which have a `cause`.',
    },
    beforeInstall: {
      flag: '--before-install',
      parser: boolean(),
      default: 'false',
      doc: 'Check for problems that would make helm install fail with the default values.',
    },
    namespace: {
      ...NAMESPACE_SETTING,
      default: 'flyball',
      doc: 'With --before-install: the namespace to install into.',
    },
    allNamespaces: {
      ...NARROWING_FLAGS.allNamespaces,
      doc: 'The default: the doctor checks the whole cluster.',
    },
    release: {
      flag: '--release',
      parser: string('NAME'),
      default: 'flyball',
      doc: 'With --before-install: the Helm release name.',
    },
    ...KUBECTL_SETTINGS,
  },
  positionals: { max: 0, hint: () => 'The doctor checks the whole cluster' },
  run: async ({ settings, given, terminal }) => {
    const { json, beforeInstall, namespace, release } = settings;
    const flag = given.get('namespace') ?? given.get('release');
    if (flag !== undefined && !beforeInstall)
      throw new Problem(
        'INVALID',
        `${flag} requires --before-install; otherwise the doctor checks the whole cluster`,
      );
    const kubectl = new Kubectl(settings);
    if (beforeInstall) {
      const cluster = await readInstallSnapshot(kubectl, { namespace, release }).catch(explainDenial);
      const found = runChecks(BEFORE_INSTALL_CHECKS, cluster);
      return reportFindings(found, { json, checks: BEFORE_INSTALL_CHECKS.length }, terminal);
    }
    const { cluster, skipped } = await readSnapshot(kubectl).catch(explainDenial);
    for (const sentence of skipped) terminal.err(`warning: ${sentence}\n`);
    return reportFindings(diagnose(cluster), { json, checks: selectChecks(cluster).length }, terminal);
  },
});

function explainDenial(error: unknown): never {
  const rights = describeMissingRights(error);
  if (rights === undefined) throw error;
  throw new Problem(
    'FORBIDDEN',
    `permission denied: the doctor requires cluster-wide permission to ${rights}. Ask a cluster administrator ` +
      'to run it. For one namespace, run kubectl describe frlp -n NAMESPACE and kubectl flyball top -n NAMESPACE',
  );
}
