import { expect, it } from 'vitest';
import { RevisionLog } from '../../../../operator/kube/status/start-status.ts';
import type { RegistryState } from '../../../../operator/registry/registry.ts';

const at = (revision: number, ...documents: readonly string[]): RegistryState => ({
  kind: 'current',
  policies: { lineage: 'a', revision, digest: '', documents },
});

it('a policy is active since the revision that last changed it, not the latest revision', () => {
  const log = new RevisionLog();
  expect(log.of('a')).toBeUndefined();
  log.take(at(3, 'a'));
  log.take(at(4, 'a', 'b'));
  log.take({ kind: 'doubtful', problem: 'it was restored' });
  expect(['a', 'b'].map((text) => log.of(text))).toEqual([3, 4]);
  log.take(at(5, 'b'));
  expect(log.of('a')).toBeUndefined();
  log.take(at(6, 'a', 'b'));
  expect(['a', 'b'].map((text) => log.of(text))).toEqual([6, 4]);
});
