// The hub of a scenario that has a control plane and a budget over all clusters.

import { afterAll } from 'vitest';
import type { HubSettings } from '../../operator/clusters/hub-settings.ts';
import { createAuthority } from '../certificate.ts';
import { createFolder } from '../folder.ts';
import { writeHubTls } from '../operator/clusters/hub-files.ts';
import type { ControlWorld, WorldReplica } from '../operator/control-world.ts';
import type { Scenario } from './model.ts';

// Create the certificates up front, because virtual time does not wait for signing operations.
const [authority, folder] = [await createAuthority(), createFolder()];
const { certFile: tlsCert, keyFile: tlsKey } = await authority.issue('hub');
const hubTls = await writeHubTls(folder, 'only', authority);
afterAll(() => {
  authority.remove();
  folder.remove();
});

export function hasHub(scenario: Scenario): boolean {
  return scenario.hasControl === true && JSON.stringify(scenario).includes('AllClusters');
}

export function startHub(world: ControlWorld, policies: string): Promise<WorldReplica> {
  return world.start(policies, {
    settings: { clusters: ['only'], tlsCert, tlsKey, tlsCa: authority.certFile },
  });
}

/** Returns the settings for a cluster that leases from this hub. */
export function linkTo({ address }: WorldReplica): HubSettings {
  return { hubUrl: new URL(`https://${address}`), hubTls };
}
