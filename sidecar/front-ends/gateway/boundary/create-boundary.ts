// Assembles a gateway's boundary from its settings.

import type { TableMetrics } from '../../../../lib/runtime/full-tables.ts';
import type { SidecarSettings } from '../../../settings/settings.ts';
import type { Boundary } from '../../http/boundary.ts';
import { OwnedObjects } from '../objects/owned-objects.ts';
import type { OwnerStore } from '../objects/owner-store.ts';
import { Owners, type OwnersParts } from '../objects/owners.ts';
import { Seals } from '../objects/seals.ts';
import { StoredObjects } from '../objects/stored-objects.ts';
import type { GatewaySettings } from '../settings.ts';
import { GatewayBoundary } from './gateway-boundary.ts';
import { UploadSessions } from './upload-sessions.ts';

/** Call `prepare` once the store can be reached. */
export function createBoundary(
  settings: Pick<GatewaySettings & SidecarSettings, 'forwardHeaders' | 'keyRoutes' | 'shareObjects'>,
  store: OwnerStore,
  parts: OwnersParts & { readonly metrics: TableMetrics },
): { readonly boundary: Boundary; readonly uploads: UploadSessions; prepare(): Promise<void> } {
  const { shareObjects } = settings;
  // With --share-objects, ids that were sealed earlier still open.
  const seals = new Seals(store, { ...parts, maySeal: !shareObjects });
  const objects = new StoredObjects(
    shareObjects ? undefined : new OwnedObjects(new Owners(store, parts), parts.clock),
    seals,
    parts.metrics,
  );
  const uploads = new UploadSessions(store);
  return {
    boundary: new GatewayBoundary(settings, { ...parts, objects }),
    uploads,
    prepare: () => seals.prepare().then(() => uploads.prepare()),
  };
}
