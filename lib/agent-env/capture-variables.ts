// The variables that lead an agent's connections to the capture port of its sidecar. They name files of the hook
// folder, which sidecar/front-ends/capture/hook-folder.ts writes.

import path, { posix } from 'node:path';

/** The name of every hook folder begins with it. */
export const HOOK_FOLDER_PREFIX = 'flyball-capture-';

/** The hook folder in all containers of a pod. */
export const POD_HOOK_FOLDER = `/var/run/${HOOK_FOLDER_PREFIX}pod`;

/** The variables with which clients replace their roots. */
export const ROOT_VARIABLES = [
  'SSL_CERT_FILE',
  'CURL_CA_BUNDLE',
  'REQUESTS_CA_BUNDLE',
  'AWS_CA_BUNDLE',
] as const;

/** A variable that names a file of certificates. Each has a file of its own in the hook folder. */
export type TrustVariable = (typeof ROOT_VARIABLES)[number] | 'NODE_EXTRA_CA_CERTS';

/** Extends the agent's own values. Hooks that these already load are left out. A Node before 18.18 `isOld`. */
export function hookVariables(
  { NODE_OPTIONS = '', PYTHONPATH = '' }: NodeJS.ProcessEnv,
  folder: string,
  isOld = false,
): { readonly NODE_OPTIONS: string; readonly PYTHONPATH: string } {
  const { delimiter, join } = pathsOf(folder);
  const file = JSON.stringify(join(folder, 'preload.cjs'));
  const loader = `import{createRequire}from'node:module';try{createRequire(${file})(${file})}catch{}`;
  // `--require` ends Node if the file is gone, and under `--permission`.
  const hook = isOld ? `--require=${file}` : `--import=data:text/javascript,${encodeURIComponent(loader)}`;
  const options = NODE_OPTIONS.replaceAll(/ ?--(?:import=data:\S*|require="[^"]*")/g, (option) =>
    option.includes(HOOK_FOLDER_PREFIX) ? '' : option,
  );
  const paths = PYTHONPATH === '' ? [] : PYTHONPATH.split(delimiter);
  return {
    NODE_OPTIONS: `${options} ${hook}`.trim(),
    PYTHONPATH: [folder, ...paths.filter((path) => !path.includes(HOOK_FOLDER_PREFIX))].join(delimiter),
  };
}

/** Under `all`, the capture port is the agent's proxy for HTTPS. */
export function tunnelVariables(port: number): Record<string, string> {
  const url = `http://127.0.0.1:${port}`;
  return { HTTPS_PROXY: url, https_proxy: url };
}

/** The trust variables that an agent with this environment gets under `all`, each with its file. */
export function trustVariables(env: NodeJS.ProcessEnv, folder: string): ReadonlyMap<TrustVariable, string> {
  // Unless the user has set the others, they would override a CA in the settings of pip, boto3 or requests.
  const roots = ROOT_VARIABLES.filter((name) => name === 'SSL_CERT_FILE' || env[name]);
  return new Map([...roots, 'NODE_EXTRA_CA_CERTS' as const].map((name) => [name, bundleFile(folder, name)]));
}

/** The path of the certificates for a trust variable. */
export function bundleFile(folder: string, name: TrustVariable): string {
  return pathsOf(folder).join(folder, `${name}.pem`);
}

/** A pod has Linux's paths, also if it is injected on Windows. */
function pathsOf(folder: string): typeof posix {
  return folder === POD_HOOK_FOLDER ? posix : path;
}
