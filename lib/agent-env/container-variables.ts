// The container variables that injection passes to the sidecar, so that it reaches providers the same way the
// containers would.

/** The proxy variables. Programs read either the upper-case or the lower-case spelling. */
export const PROXY_VARIABLES = [
  'HTTPS_PROXY',
  'HTTP_PROXY',
  'NO_PROXY',
  'https_proxy',
  'http_proxy',
  'no_proxy',
] as const;

/** The keys with which a container signs its calls to AWS: the id, the secret and the session token. */
export const AWS_KEY_VARIABLES = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN'] as const;

/**
 * Returns the name of the sidecar variable that mirrors a container's variable `name`. Containers are numbered from 1.
 * If the value may come from several sources, the first source that sets it wins.
 */
export function containerVariable(container: number, name: string, source = 1): string {
  return withSource(`FLYBALL_${container}_${name}`, source);
}

/** Names the sidecar variable for one of the sources of `variable`. Sources are numbered from 1. */
export function withSource(variable: string, source: number): string {
  return source === 1 ? variable : `${variable}_${source}`;
}

/**
 * Names the sidecar variable that mirrors a variable to which another one refers. `digest` is a hexadecimal digest of its
 * definition, because one name can have different values in a pod.
 */
export function referenceVariable(name: string, digest: string): string {
  return containerVariable(0, `REF_${name}_${digest.slice(0, 16)}`);
}

/** Matches a reference to a `referenceVariable`. It captures that variable's name, and then the original one. */
const REFERENCE = /\$\((FLYBALL_0_REF_([\w.-]+)_[\da-f]{16})\)/g;

/** Returns the value of a mirrored variable as the container had it. */
export function withOriginalReferences(value: string): string {
  return value.replaceAll(REFERENCE, (_, _variable, name: string) => `$(${name})`);
}

/** Names the sidecar variable whose presence shows that some container has this API key variable. */
export const keyMarker = (name: string): string => containerVariable(0, `HAS_${name}`);

/**
 * Returns this process's environment, followed by one environment per container, limited to `names`. The array index is
 * the container's number.
 */
export function knownEnvironments(
  env: NodeJS.ProcessEnv,
  containers: number,
  names: readonly string[],
): NodeJS.ProcessEnv[] {
  return [
    env,
    ...Array.from({ length: containers }, (_, index) => containerEnvironment(env, index + 1, names)),
  ];
}

function containerEnvironment(
  env: NodeJS.ProcessEnv,
  container: number,
  names: readonly string[],
): NodeJS.ProcessEnv {
  return Object.fromEntries(names.map((name) => [name, resolve(env, containerVariable(container, name))]));
}

/**
 * Returns the value of the variable's first source that is set. The kubelet expands a reference only if its very first
 * source is set, so the others are expanded here. `outer` are the variables whose values led to this one.
 */
function resolve(
  env: NodeJS.ProcessEnv,
  variable: string,
  outer: readonly string[] = [],
): string | undefined {
  const matching = Object.keys(env).filter((key) => key.startsWith(variable));
  const [first = ''] = matching.sort((a, b) => a.length - b.length || (a < b ? -1 : 1));
  return env[first]?.replaceAll(REFERENCE, (text, inner: string) =>
    outer.includes(inner) ? text : (resolve(env, inner, [...outer, inner]) ?? text),
  );
}
