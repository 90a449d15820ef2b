// Starts a real image registry for a test, on this machine or on a node.

/** Sections of the registry's configuration. Their values are file paths, except the realm. */
type RegistryAccess = {
  readonly tls?: { readonly certificate: string; readonly key: string };
  readonly auth?: { readonly htpasswd: { readonly realm: string; readonly path: string } };
};

/**
 * Returns a shell script that starts a registry at `address` (HOST:PORT) in the background, with its files in `home`.
 * The script prints the process id once the registry listens, or fails with its log. Without `tls`, it also lets a skopeo
 * with that home folder use plain HTTP.
 */
export function registryScript(address: string, home: string, { tls, auth }: RegistryAccess = {}): string {
  const storage = { filesystem: { rootdirectory: 'data' } };
  return `(set -e; mkdir -p '${home}/.config/containers'; cd '${home}'
    printf '[[registry]]\\nlocation = "${address}"\\ninsecure = ${tls === undefined}\\n' >.config/containers/registries.conf
    echo '${JSON.stringify({ version: '0.1', http: { addr: address, tls }, auth, storage })}' >registry.yaml
    docker-registry serve registry.yaml >registry.log 2>&1 &
    until grep -qs 'listening on' registry.log; do
      kill -0 $! || { cat registry.log >&2; exit 1; }
      sleep 0.05
    done
    echo $!)`;
}
