// Who changed which policy, from the audit record.

import { policyLabel } from '../../core/denial/denial.ts';
import type { PolicyEdit } from '../../core/page/page-source.ts';
import { entriesOf } from '../registry/audit-log.ts';
import { AUDIT_PREFIX, type PolicyChange } from '../registry/registry-layout.ts';
import type { Store } from '../store/store.ts';

/** The oldest first. Rejects with the Problems of the store. */
export async function readPolicyEdits(store: Pick<Store, 'read'>): Promise<PolicyEdit[]> {
  const { entries } = await store.read(AUDIT_PREFIX);
  return entriesOf(entries.map(({ value }) => value)).flatMap(({ at, by, revision, changes }) =>
    changes.map((change) => ({
      atMs: Date.parse(at),
      by: change.by ?? by,
      revision,
      policy: toLabel(change.policy),
      change: kindOf(change),
    })),
  );
}

function toLabel(policy: string): string {
  const [, first = '', name] = policy.split('/');
  return policyLabel(name === undefined ? { namespace: undefined, name: first } : { namespace: first, name });
}

function kindOf({ from, to }: PolicyChange): PolicyEdit['change'] {
  if (to === undefined) return 'deleted';
  return from === undefined ? 'created' : 'changed';
}
