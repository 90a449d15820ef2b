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
  summary: 'who changed which policy when, and proof that the record is intact',
  group: 'observe',
  exitCodes: { 1: 'verify: the record is broken or empty' },
  usage: ['audit list [--json]', 'audit verify [--from FILE]'],
  description:
    'Every change of the policies is an entry: who, when, and which policies were added, changed or deleted. Each has the\n' +
    'digest of the one before, and `verify` names the first broken link; its exit code is 1 then. An operator reads\n' +
    'the record from etcd, and it is verified here; an export needs no cluster.',
  examples: [
    ['kubectl flyball audit list', 'the changes, newest last'],
    ['kubectl flyball audit list --json > audit.jsonl', 'an export to keep elsewhere'],
    ['kubectl flyball audit verify --from audit.jsonl', 'needs no cluster'],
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
    throw new Problem('UNAVAILABLE', `${pod} did not return the record: its log says why`);
  });
}
