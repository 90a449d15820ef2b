// Starts and stops the parts of a gateway replica in order.

import type { Clock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { type HostPort, writeHostPort } from '../../lib/runtime/setting-parsers.ts';
import type { Gateway } from '../front-ends/gateway/gateway.ts';
import { drain } from '../front-ends/gateway/peers/drain.ts';
import { createPeerGroup } from '../front-ends/gateway/peers/peer-group.ts';
import { findForwardedCall } from '../front-ends/gateway/peers/peer-message.ts';
import { openPeerPort } from '../front-ends/gateway/peers/peer-port.ts';
import type { Peers } from '../front-ends/gateway/peers/peers.ts';
import type { GatewaySettings } from '../front-ends/gateway/settings.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import type { GatewayKeys } from '../state/gateway-keys.ts';
import type { Sidecar } from './sidecar.ts';

type Settings = SidecarSettings & GatewaySettings;

export type GatewayReplica = {
  readonly gateway: Gateway;
  readonly sidecar: Sidecar;
  readonly peers: Peers;
  readonly keys: Pick<GatewayKeys, 'areKnown'>;
  readonly clock: Clock;
};

/**
 * Serves peers and clients. `close` shuts the replica down gracefully, and then aborts `stopped`.
 * @throws Problem (INVALID) if an address is not available. The replica is closed first.
 */
export async function startServing(
  replica: GatewayReplica,
  address: HostPort,
  settings: Settings,
  stopped: AbortController,
): Promise<{ readonly port: number; close(): Promise<void> }> {
  const closeSidecar = replica.sidecar.close;
  const close = async (): Promise<void> => {
    await closeSidecar();
    await replica.gateway.close();
    await replica.peers.close();
    stopped.abort();
  };
  try {
    return { port: await listen(replica, address, settings), close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** The first step of the sidecar's shutdown. When it resolves, the gateway accepts no more calls. */
export function drainReplica(
  { gateway, sidecar, peers, clock }: GatewayReplica,
  { grace, drainDelay }: Settings,
): Promise<void> {
  // Count the sidecar's calls too, because a task outlasts its request.
  const load = () => ({ ...gateway.load, calls: gateway.load.calls + sidecar.openCalls });
  const replica = { peers, load, stopListening: () => gateway.stopListening() };
  return gateway.drain(drain(replica, { graceMs: grace, delayMs: drainDelay }, clock));
}

/** Finds the other replicas, if there is a control plane, and then serves clients. Resolves to their port. */
async function listen(
  { gateway, sidecar, peers, keys }: GatewayReplica,
  address: HostPort,
  settings: Settings,
): Promise<number> {
  const { discovery, upstreams } = sidecar;
  if (discovery !== undefined) {
    const { peerListen = { ...address, port: 0 } } = settings;
    const port = await openPeerPort(peerListen, async (messages, socket) => {
      const call = findForwardedCall(messages.request.fields);
      await (call === undefined ? peers.serve(messages) : gateway.serveForwarded(messages, socket, call));
    }).catch(
      settings.peerListen ? failToListen('--peer-listen', peerListen) : failToListen('--listen', address),
    );
    await peers.discover({ port, discovery, group: createPeerGroup(settings, upstreams) });
  }
  const port = await gateway.listen(address).catch(failToListen('--listen', address));
  await peers.join(() => sidecar.hasPolicies() && keys.areKnown);
  return port;
}

function failToListen(flag: string, address: HostPort): (error: NodeJS.ErrnoException) => never {
  return ({ code }) => {
    const fix = 'choose an address of this machine and a free port above 1023';
    throw new Problem('INVALID', `${flag}: failed to listen on ${writeHostPort(address)} (${code}): ${fix}`);
  };
}
