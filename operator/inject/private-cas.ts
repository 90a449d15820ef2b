// Passes the CAs that a pod's containers trust to the sidecar, because the sidecar connects to upstreams on their
// behalf. The CAs go into a separate setting, so they are never trusted for the control plane.

import { posix } from 'node:path';
import type { EntryReference } from './entry-reference.ts';
import type { Container, EnvVariable, Volume, VolumeMount } from './pod.ts';
import { POD_KEYS } from './pod-keys.ts';
import { NO_ADDITIONS, type SidecarAdditions } from './sidecar-additions.ts';
import { freeName } from './sidecar-container.ts';

/** The CA variables of Node, of OpenSSL (also Go and httpx), of requests, and of curl. */
const VARIABLES = [
  'NODE_EXTRA_CA_CERTS',
  'SSL_CERT_FILE',
  'SSL_CERT_DIR',
  'REQUESTS_CA_BUNDLE',
  'CURL_CA_BUNDLE',
];

/** With capture enabled, the sidecar also connects on behalf of the AWS SDKs. */
const CAPTURED_VARIABLES = [...VARIABLES, 'AWS_CA_BUNDLE'];

/** The default CA directories on Debian, Alpine and Red Hat. */
const SYSTEM_FOLDERS = ['/etc/ssl/certs', '/etc/pki/tls/certs', '/etc/pki/ca-trust/extracted/pem'];

/** Kubernetes mounts this path into every container, although it does not appear in pod templates. */
const SERVICE_ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';

const FOLDER = '/var/run/flyball-ca';

/**
 * The location of a certificate file or folder in a volume. If `volume` is undefined, the sidecar finds it at the same
 * path.
 */
type CaPlace = { readonly volume: string | undefined; readonly path: string };

/**
 * Passes the containers' CAs to the sidecar. `named` is the ConfigMap from the annotation. Setting it suppresses the
 * warnings about CAs that cannot be passed on.
 */
export function mountCas(
  containers: readonly Container[],
  volumes: readonly Volume[],
  named: EntryReference | undefined,
  isCaptured: boolean,
): SidecarAdditions {
  const own = containers.map((each) => casOf(each, isCaptured ? CAPTURED_VARIABLES : VARIABLES));
  const added = named === undefined ? [] : [volumeOf(named, volumes)];
  const places = [
    ...added.map(({ name }) => ({ volume: name, path: 'ca.crt' })),
    ...own.flatMap(({ places }) => places),
  ];
  const warnings = named === undefined ? own.flatMap(describeLack) : [];
  if (places.length === 0) return { ...NO_ADDITIONS, warnings };
  const paths = places.map(({ volume, path }) =>
    volume === undefined ? path : posix.join(FOLDER, volume, path),
  );
  // Mount entire volumes rather than a subPath. Kubelet never updates a subPath mount, and creates a folder if the
  // subPath does not exist yet.
  const mounts = [...new Set(places.flatMap(({ volume }) => volume ?? []))].map((name) => ({
    name,
    mountPath: `${FOLDER}/${name}`,
    readOnly: true,
  }));
  const env = [{ name: 'FLYBALL_POD_CAS', value: [...new Set(paths)].join(':') }];
  return { env, mounts, volumes: added, warnings };
}

/**
 * Explains why the sidecar cannot load all of the container's CAs for capture. Returns undefined if there is no
 * problem.
 */
export function findCaProblem(container: Container): string | undefined {
  return casOf(container, CAPTURED_VARIABLES).problem;
}

function volumeOf({ name, entry = 'ca.crt' }: EntryReference, volumes: readonly Volume[]): Volume {
  const taken = volumes.map((volume) => volume.name);
  return {
    name: freeName('flyball-upstream-ca', taken),
    configMap: { name, optional: true, items: [{ key: entry, path: 'ca.crt' }] },
  };
}

type ContainerCas = {
  readonly name: string;
  readonly places: CaPlace[];
  readonly problem: string | undefined;
};

function casOf({ name, env, volumeMounts }: Container, variables: readonly string[]): ContainerCas {
  const mounts = volumeMounts ?? [];
  const places = SYSTEM_FOLDERS.flatMap((folder) => mountedBelow(folder, mounts));
  const problems: string[] = [];
  for (const variable of variables.flatMap((each) => env?.findLast(({ name }) => name === each) ?? [])) {
    const found = placesOf(variable, mounts);
    if (typeof found === 'string') problems.push(`${variable.name} ${found}`);
    else places.push(...found);
  }
  return { name, places, problem: problems[0] };
}

function describeLack({ name, problem }: ContainerCas): string[] {
  const fix = `if an upstream needs them, put them in a ConfigMap and name it in the annotation ${POD_KEYS.upstreamCa.key}`;
  return problem === undefined
    ? []
    : [`the sidecar lacks the CA certificates of the container ${name}, because ${problem}; ${fix}`];
}

/** The locations that a variable names, or the reason why they cannot be determined. */
function placesOf(
  { value = '', valueFrom }: EnvVariable,
  mounts: readonly VolumeMount[],
): CaPlace[] | string {
  if (valueFrom != null || value.includes('$(')) return 'is not a literal value in env';
  // Split the value, because SSL_CERT_DIR is a colon-separated list.
  const paths = value.split(':').filter((path) => path !== '');
  if (!paths.every((path) => posix.isAbsolute(path))) return 'is not an absolute path';
  const places = paths.flatMap((path) => [...mountedAbove(path, mounts), ...mountedBelow(path, mounts)]);
  return places.length === 0 && paths.length > 0 ? 'does not refer to a file in a volume' : places;
}

/** Resolves a container path to a location in the volume that contains it. */
function mountedAbove(path: string, mounts: readonly VolumeMount[]): CaPlace[] {
  if (pathBelow(SERVICE_ACCOUNT, path) !== undefined) return [{ volume: undefined, path }];
  const [nearest] = mounts
    .filter(({ mountPath }) => pathBelow(mountPath, path) !== undefined)
    .toSorted((a, b) => b.mountPath.length - a.mountPath.length);
  return nearest === undefined ? [] : placeIn(nearest, pathBelow(nearest.mountPath, path) ?? '');
}

/** The volumes that are mounted at or below a folder. */
function mountedBelow(folder: string, mounts: readonly VolumeMount[]): CaPlace[] {
  return mounts
    .filter(({ mountPath }) => pathBelow(folder, mountPath) !== undefined)
    .flatMap((mount) => placeIn(mount, ''));
}

function placeIn({ name, subPath, subPathExpr }: VolumeMount, path: string): CaPlace[] {
  return subPathExpr ? [] : [{ volume: name, path: posix.join(subPath ?? '', path) }];
}

/** The path relative to the folder: '' for the folder itself, undefined for a path outside it. */
function pathBelow(folder: string, path: string): string | undefined {
  const relative = posix.relative(posix.join('/', folder), posix.join('/', path));
  return relative === '..' || relative.startsWith('../') ? undefined : relative;
}
