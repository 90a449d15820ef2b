// The names by which a fenced pod finds its relay. helm/flyball/templates/fences.yaml uses the same ones.

/** The name of the NetworkPolicy for the pods of agents. */
export const FENCE_POLICY = 'flyball-fence';

/** The name of a relay's Deployment, Service and certificate Secret. */
export const RELAY = 'flyball-relay';

/** The audience of the service account token with which a sidecar opens tunnels. */
export const RELAY_AUDIENCE = 'flyball.dev/relay';

/** Where a sidecar mounts that token, and the CAs of the relay. */
export const RELAY_FOLDER = '/var/run/flyball-relay';

/** The port for tunnels. */
export const RELAY_PORT = 15_586;

/** The host name of a namespace's relay. */
export function relayHostOf(namespace: string): string {
  return `${RELAY}.${namespace}.svc`;
}
