// The variables that redirect an agent's connections to the capture port of its sidecar. They refer to files in the
// hook folder, which sidecar/front-ends/capture/hook-folder.ts writes.

import path, { posix } from 'node:path';

/** The name prefix of every hook folder. */
export const HOOK_FOLDER_PREFIX = 'flyball-capture-';

/** The hook folder in all containers of a pod. */
export const POD_HOOK_FOLDER = `/var/run/${HOOK_FOLDER_PREFIX}pod`;

/** The variables that load the hooks. */
export const HOOK_VARIABLES = ['NODE_OPTIONS', 'PYTHONPATH'] as const;

export type HookVariable = (typeof HOOK_VARIABLES)[number];

/** The variables that override a client's root CAs. */
export const ROOT_VARIABLES = [
  'SSL_CERT_FILE',
  'CURL_CA_BUNDLE',
  'REQUESTS_CA_BUNDLE',
  'AWS_CA_BUNDLE',
] as const;

/** An environment variable that names a certificate file. The hook folder has a separate file for each variable. */
export type TrustVariable = (typeof ROOT_VARIABLES)[number] | 'NODE_EXTRA_CA_CERTS';

/** Matches the hook option from any run. */
const NODE_HOOK = new RegExp(
  ` ?--require=(?:"[^"]*${HOOK_FOLDER_PREFIX}[^"]*"|\\S*${HOOK_FOLDER_PREFIX}\\S*)`,
  'g',
);

/**
 * Returns the option that loads the Node hook from `source`, with the settings in `folder`.
 *
 * The option is `--require`, because any `--import` makes Node load its program as an ES module. Node exits if a
 * required file is missing. Outside a pod, `source` therefore points into the installation, which outlasts the run.
 * Some launchers forward only NODE_OPTIONS, so `folder` is embedded in the path, as a segment that `..` cancels.
 */
export function toNodeHook(folder: string, source = folder): string {
  const detour = source === folder ? [] : [HOOK_FOLDER_PREFIX + Buffer.from(folder).toString('hex'), '..'];
  return `--require=${quoted([source, ...detour, 'preload.cjs'].join('/'))}`;
}

/**
 * Extends the agent's values and removes hooks from other runs. Flyball's options come first, because launchers that
 * deduplicate options keep the last value.
 */
export function hookVariables(
  { NODE_OPTIONS = '', PYTHONPATH = '' }: NodeJS.ProcessEnv,
  folder: string,
  nodeHook = toNodeHook(folder),
): Readonly<Record<HookVariable, string>> {
  const { delimiter } = pathsOf(folder);
  const paths = PYTHONPATH === '' ? [] : PYTHONPATH.split(delimiter);
  return {
    NODE_OPTIONS: `${nodeHook} ${NODE_OPTIONS.replaceAll(NODE_HOOK, '').trim()}`.trim(),
    PYTHONPATH: [folder, ...paths.filter((path) => !path.includes(HOOK_FOLDER_PREFIX))].join(delimiter),
  };
}

/**
 * Returns the value of JDK_JAVA_OPTIONS for capture mode `all`. Java needs these options because it reads neither
 * HTTPS_PROXY nor PEM files. Unlike JAVA_TOOL_OPTIONS, this variable is rarely set by an image, and tools such as javac
 * do not read it.
 */
export function javaOptions(folder: string, port: number): string {
  const store = quoted(javaStoreFile(folder));
  return `-Dhttps.proxyHost=127.0.0.1 -Dhttps.proxyPort=${port} -Djavax.net.ssl.trustStore=${store} -Djavax.net.ssl.trustStorePassword=`;
}

/** Matches a user's Java option that sets a proxy or a trust store. `javaOptions` would override such an option. */
export const OWN_JAVA_OPTION = /-D(?:https\.proxyHost|socksProxyHost|javax\.net\.ssl\.trustStore\w*)=/;

/** The path of Java's trust store. */
export function javaStoreFile(folder: string): string {
  return pathsOf(folder).join(folder, 'java.jks');
}

function quoted(path: string): string {
  return /^[\w/.@+-]*$/.test(path) ? path : JSON.stringify(path);
}

/** Returns the variables that make the capture port the agent's HTTPS proxy, for capture mode `all`. */
export function tunnelVariables(port: number): Record<string, string> {
  const url = `http://127.0.0.1:${port}`;
  return { HTTPS_PROXY: url, https_proxy: url };
}

/** Returns the CA certificate variables that capture mode `all` must set, given the agent's environment. */
export function trustVariables(env: NodeJS.ProcessEnv): readonly TrustVariable[] {
  // Set the other variables only if the user did. Otherwise they would override a CA configured for pip, boto3 or
  // requests.
  return [...ROOT_VARIABLES.filter((name) => name === 'SSL_CERT_FILE' || env[name]), 'NODE_EXTRA_CA_CERTS'];
}

/** The folder with the sidecar's CA, under the name by which OpenSSL looks it up. */
export const CA_FOLDER = 'certs';

/** The CA folders of Debian, Alpine and Red Hat. Naming any folder in SSL_CERT_DIR would otherwise hide them. */
const SYSTEM_CA_FOLDERS = ['/etc/ssl/certs', '/etc/pki/tls/certs'];

/**
 * Returns the variables that make programs in a pod trust the sidecar's CA in addition to their own. Images set
 * SSL_CERT_FILE and NODE_EXTRA_CA_CERTS instead of these, and keep them. Node and Bun read SSL_CERT_DIR only on request.
 */
export function addedTrustVariables(folder: string) {
  const folders = [posix.join(folder, CA_FOLDER), ...SYSTEM_CA_FOLDERS];
  return { SSL_CERT_DIR: folders.join(':'), NODE_USE_SYSTEM_CA: '1' } as const;
}

/** The path of the certificates for a trust variable. */
export function bundleFile(folder: string, name: TrustVariable): string {
  return pathsOf(folder).join(folder, `${name}.pem`);
}

/** Returns the path module for a hook folder. Pods use POSIX paths, even if injection runs on Windows. */
function pathsOf(folder: string): typeof posix {
  return folder === POD_HOOK_FOLDER ? posix : path;
}

/** Whether this environment is that of a command whose run captures its calls. */
export function isUnderCapture(env: NodeJS.ProcessEnv): boolean {
  return [env.NODE_OPTIONS, env.SSL_CERT_FILE].some((value) => value?.includes(HOOK_FOLDER_PREFIX));
}
