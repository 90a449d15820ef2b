// The last step of policy-flow.ts on a cluster: writes the status of each policy resource.

import type { Lifecycle } from '../../../runtime/lifecycle.ts';
import { ClusterViewer, type ClusterViewerOptions } from './cluster-view.ts';
import { StatusWriter, type StatusWriterOptions } from './status-writer.ts';

const CLOSE_GRACE_MS = 5_000;

/** Keeps every status up to date until the lifecycle stops. Writes only while this replica is the publisher. */
export function startStatus(
  options: ClusterViewerOptions & Omit<StatusWriterOptions, 'view'>,
  lifecycle: Lifecycle,
): void {
  const viewer = new ClusterViewer(options);
  lifecycle.onStop('cluster view', () => viewer.close(), 0);
  const writer = new StatusWriter({ ...options, view: () => viewer.view });
  lifecycle.onStop('status writer', () => writer.close(), CLOSE_GRACE_MS);
}
