// Starts the servers of a sidecar: its HTTP ports, the gRPC API, the web UI, and the health server.

import { resolve } from 'node:path';
import { createHealthServer } from '../../lib/runtime/health-server.ts';
import { CLOSE_GRACE_MS, type Lifecycle, type ProcessContext } from '../../lib/runtime/lifecycle.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { Telemetry } from '../../lib/runtime/telemetry.ts';
import type { Governor } from '../call/governor.ts';
import type { ControlPlane } from '../control/control-plane.ts';
import type { Captured } from '../front-ends/capture/captured.ts';
import type { OtherHostHandler } from '../front-ends/capture/other-hosts.ts';
import type { GrpcContext } from '../front-ends/grpc/grpc-context.ts';
import type { HttpProxy } from '../front-ends/http/http-proxy.ts';
import type { UserTokens } from '../identity/user-tokens.ts';
import type { CallRecords } from '../observe/records/call-records.ts';
import type { OwnPageOptions, OwnPageParts } from '../observe/views/own-page.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import type { SavedLimits } from '../state/usage/saved-limits.ts';
import { takeOverAfter } from '../transport/http1/socket-reads.ts';
import { checkNoLoop } from '../upstream/forwarding-loop.ts';
import type { UpstreamTable } from '../upstream/upstream-table.ts';
import { createSidecarAdmin, type SidecarAdminParts } from './sidecar-admin.ts';
import type { SidecarParts } from './sidecar-parts.ts';

/** Opens the HTTP port and, if capture is enabled, the capture port. The capture code is loaded only in that case. */
export async function serveCalls(
  settings: Pick<SidecarSettings, 'port' | 'grace' | 'forwardProxy' | 'podState' | 'podCapture'>,
  { capture, log }: Pick<SidecarParts, 'capture' | 'log'>,
  { clock, lifecycle }: ProcessContext,
  { proxy, table }: { readonly proxy: HttpProxy; readonly table: UpstreamTable },
): Promise<{ readonly port: number; readonly captured: Captured | undefined }> {
  let captured: (Captured & { close(): Promise<void> }) | undefined;
  // Stop capture after the HTTP port, because stopping the HTTP port also drains the captured calls.
  lifecycle.onStop('capture', async () => captured?.close(), CLOSE_GRACE_MS);
  const port = await proxy.listen('127.0.0.1', settings.port);
  const close = (): Promise<void> => {
    // The gRPC server may have used the grace period already. A second one would leave no time for the last report.
    const overrunMs = Math.max(0, lifecycle.stoppingMs - CLOSE_GRACE_MS);
    return proxy.close(Math.max(0, settings.grace - overrunMs));
  };
  lifecycle.onStop('http proxy', close, settings.grace + CLOSE_GRACE_MS);
  if (settings.port !== 0) checkNoLoop(table, port);
  const take: OtherHostHandler = (socket, { bytes }) => proxy.accept(takeOverAfter(socket, bytes));
  const ownProxy = settings.forwardProxy ? { url: new URL(`http://127.0.0.1:${port}`), take } : undefined;
  const context = { table, proxy, ownProxy, clock, log };
  const { podState: stateFolder, podCapture: mode } = settings;
  if (stateFolder !== undefined && mode !== undefined) {
    const { openPodCapture } = await import('../front-ends/capture/pod-capture.ts');
    captured = await openPodCapture({ mode, stateFolder }, context);
  } else if (capture !== undefined) {
    const { openCapture } = await import('../front-ends/capture/open-capture.ts');
    captured = await openCapture(capture, context);
  }
  return { port, captured };
}

/** Serves the gRPC API if a port or socket is set. To save memory, the gRPC library is loaded only in that case. */
export async function serveGrpc(
  { grpcPort, grpcSocket, grace }: Pick<SidecarSettings, 'grpcPort' | 'grpcSocket' | 'grace'>,
  lifecycle: Lifecycle,
  context: GrpcContext,
): Promise<{ readonly target: string; openCalls(): number } | undefined> {
  if (grpcPort === undefined && grpcSocket === undefined) return undefined;
  const { GrpcServer } = await import('../front-ends/grpc/grpc-server.ts');
  const server = new GrpcServer(context);
  lifecycle.onStop('grpc server', () => server.close(grace), grace + CLOSE_GRACE_MS);
  const socket = grpcSocket === undefined ? undefined : resolve(grpcSocket);
  const port = await server.listen({ port: grpcPort, socket });
  const target = socket === undefined ? `127.0.0.1:${port}` : `unix:${socket}`;
  return { target, openCalls: () => server.openCalls };
}

/** Serves the web UI and resolves to its port. The UI code is loaded lazily. */
export async function servePage(
  options: OwnPageOptions,
  lifecycle: Lifecycle,
  {
    records,
    proxy,
    ...page
  }: SidecarAdminParts &
    Omit<OwnPageParts, 'admin' | 'history' | 'activity'> & { records: CallRecords; proxy: HttpProxy },
): Promise<number> {
  const { history } = records;
  if (history === undefined)
    throw new Problem('UNSUPPORTED', 'this sidecar has no web UI: use the web UI of the control plane');
  const { serveOwnPage } = await import('../observe/views/own-page.ts');
  const server = await serveOwnPage(options, {
    ...page,
    admin: createSidecarAdmin(page, history),
    history,
    activity: () => records.activity(proxy.openByAgent()),
  });
  lifecycle.onStop('page', () => server.close(0), CLOSE_GRACE_MS);
  return server.port;
}

export async function serveHealth(
  settings: SidecarSettings,
  parts: SidecarParts,
  { clock, lifecycle }: ProcessContext,
  {
    proxy,
    governor,
    saved,
    telemetry,
    control,
    userTokens,
  }: {
    proxy: HttpProxy;
    governor: Governor;
    saved: SavedLimits;
    telemetry: Telemetry;
    control: ControlPlane | undefined;
    userTokens: UserTokens;
  },
): Promise<number> {
  const health = await createHealthServer({
    host: settings.healthHost,
    port: settings.healthPort,
    clock,
    // The sidecar is ready once it has policies; all other checks are informational. An unready pod is removed from its
    // Services, which would also cut off agent routes that call no model.
    readiness: () => [
      proxy.isTakingCalls
        ? { name: 'calls', ok: true, detail: 'Accepting calls.' }
        : { name: 'calls', ok: false, detail: lifecycle.stopping ? 'Stopping.' : 'Starting.' },
      governor.active.policies.revision > 0
        ? { name: 'policies', ok: true, detail: `Revision ${governor.active.policies.revision} is active.` }
        : { name: 'policies', ok: false, detail: 'No policies have been received yet.' },
      ...(parts.gateway === undefined ? [] : [parts.gateway.readiness()]),
      ...saved.checks(),
      ...(userTokens.readiness === undefined ? [] : [userTokens.readiness]),
      ...(control?.checks ?? []),
    ],
    scrape: () => telemetry.scrape(),
    onError: (error) => parts.log.warn('health server failed', { error }),
  });
  lifecycle.onStop('health server', () => health.close(CLOSE_GRACE_MS), CLOSE_GRACE_MS);
  return health.port;
}
