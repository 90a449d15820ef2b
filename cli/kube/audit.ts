// `kubectl flyball audit list|verify`: lists or verifies the policy audit record, fetched from etcd through an
// operator.

import { getRawView } from '../../lib/admin/view-client.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { RECORD_SETTINGS, readAuditVerb, readExport, showRecord } from '../control/audit.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl } from './kubectl.ts';
import { withReadyOperator } from './ready-operator.ts';

export const clusterAudit = clusterCommand({
  name: 'audit',
  summary: 'list policy changes, or verify that the audit record is intact',
  group: 'observe',
  exitCodes: { 1: 'verify: the audit record is corrupt or empty' },
  usage: ['audit list [--json]', 'audit verify [--from FILE]'],
  description:
    'Each policy change is an entry: author, time, and the policies that were added, changed or deleted. Each entry contains\n' +
    'the digest of the previous one, and `verify` exits with 1 at the first broken link. The record is fetched from\n' +
    'etcd through an operator, and verified locally. Verifying an export does not require a cluster.',
  examples: [
    ['kubectl flyball audit list', 'list changes, oldest first'],
    ['kubectl flyball audit list --json > audit.jsonl', 'export the record'],
    ['kubectl flyball audit verify --from audit.jsonl', 'verify without a cluster'],
  ],
  table: { ...RECORD_SETTINGS, ...KUBECTL_SETTINGS },
  run: async (invocation) => {
    const { settings, words } = invocation;
    const verb = readAuditVerb(words);
    const lines =
      settings.from === undefined ? await readRecord(new Kubectl(settings)) : await readExport(settings.from);
    return showRecord(verb, invocation, lines);
  },
});

function readRecord(kubectl: Kubectl): Promise<readonly string[]> {
  return withReadyOperator(kubectl, async (health, pod) => {
    const fetched = await getRawView(health, '/v1/audit');
    if (fetched.kind === 'answered' && Array.isArray(fetched.body)) return fetched.body.map(String);
    throw new Problem('UNAVAILABLE', `failed to fetch the audit record from ${pod}: check its logs`);
  });
}
