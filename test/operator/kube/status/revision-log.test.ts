import { expect, it } from 'vitest';
import { RevisionLog } from '../../../../operator/kube/status/start-status.ts';
import type { RegistryState } from '../../../../operator/registry/registry.ts';

const at = (revision: number, ...documents: readonly string[]): RegistryState => ({
  kind: 'current',
  policies: { lineage: 'a', revision, digest: '', documents },
});

it('a policy is active since the revision that last changed it, not the latest revision', () => {
  const log = new RevisionLog();
  expect(log.activeSince('a')).toBeUndefined();
  log.record(at(3, 'a'));
  log.record(at(4, 'a', 'b'));
  log.record({ kind: 'doubtful', problem: 'it was restored' });
  expect(['a', 'b'].map((text) => log.activeSince(text))).toEqual([3, 4]);
  log.record(at(5, 'b'));
  expect(log.activeSince('a')).toBeUndefined();
  log.record(at(6, 'a', 'b'));
  expect(['a', 'b'].map((text) => log.activeSince(text))).toEqual([6, 4]);
});
