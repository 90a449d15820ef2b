// The variables that lead a command's connections to the capture port, and the folder with the files that they name.

import { chmodSync, copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import type { Captured } from '../../sidecar/sidecar-parts.ts';
import { readCertificates } from '../../sidecar/upstream/pod-cas.ts';
import { withDirectHosts } from '../../wire/forward-proxy.ts';
import { findSystemRoots, ROOT_VARIABLES } from './capture-setting.ts';

const PREFIX = 'flyball-capture-';
const HOOKS = ['preload.cjs', 'sitecustomize.py'];

export type CaptureEnvironment = {
  readonly env: NodeJS.ProcessEnv;
  /** Removes the folder. Programs that start later run without hooks. */
  remove(): void;
};

/** Adds to the command's `env`. No file has a secret. Throws the system's error if the files cannot be written. */
export function withCapture(env: NodeJS.ProcessEnv, captured: Captured): CaptureEnvironment {
  const folder = mkdtempSync(join(tmpdir(), PREFIX));
  const remove = (): void => rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  try {
    const { mode, port, ca, names, addresses } = captured;
    // The command may change its user.
    chmodSync(folder, 0o755);
    writeFileSync(join(folder, 'capture.json'), JSON.stringify({ port, ca, names, addresses }));
    for (const name of HOOKS) copyFileSync(join(import.meta.dirname, 'hooks', name), join(folder, name));
    const forOthers = mode === 'all' && { ...toProxyVariables(env, port), ...writeRoots(env, folder, ca) };
    return { env: { ...env, ...toHookVariables(env, folder), ...forOthers }, remove };
  } catch (error) {
    remove();
    throw error;
  }
}

/** The hooks of an outer run are left out. They still capture the calls of this run's sidecar. */
function toHookVariables(
  { NODE_OPTIONS = '', PYTHONPATH = '' }: NodeJS.ProcessEnv,
  folder: string,
): NodeJS.ProcessEnv {
  const file = JSON.stringify(join(folder, 'preload.cjs'));
  // `--require` would end Node if the file is gone, and under `--permission`.
  const loader = `import{createRequire}from'node:module';try{createRequire(${file})(${file})}catch{}`;
  const options = NODE_OPTIONS.replaceAll(new RegExp(` ?--import=data:\\S*${PREFIX}\\S*`, 'g'), '');
  const paths = PYTHONPATH === '' ? [] : PYTHONPATH.split(delimiter).filter((path) => !path.includes(PREFIX));
  return {
    NODE_OPTIONS: `${options} --import=data:text/javascript,${encodeURIComponent(loader)}`.trim(),
    PYTHONPATH: [folder, ...paths].join(delimiter),
  };
}

function toProxyVariables(
  { NO_PROXY = '', no_proxy = '' }: NodeJS.ProcessEnv,
  port: number,
): NodeJS.ProcessEnv {
  const url = `http://127.0.0.1:${port}`;
  return {
    HTTPS_PROXY: url,
    https_proxy: url,
    NO_PROXY: withDirectHosts(NO_PROXY),
    no_proxy: withDirectHosts(no_proxy),
  };
}

/** Each variable gets a file of its own, with the certificates that it stood for, and the CA. */
function writeRoots(env: NodeJS.ProcessEnv, folder: string, ca: string): NodeJS.ProcessEnv {
  const write = (name: string, earlier: readonly string[]): [string, string] => {
    const file = join(folder, `${name}.pem`);
    writeFileSync(file, [...new Set(earlier), ca].join('\n'));
    return [name, file];
  };
  const read = (...paths: readonly (string | undefined)[]): string[] =>
    paths.flatMap((path) => (path ? readCertificates(path) : []));
  const usual = read(env.SSL_CERT_FILE || findSystemRoots());
  const roots = usual.length > 0 ? usual : process.getBuiltinModule('node:tls').rootCertificates;
  return Object.fromEntries([
    // Unless the user has set these, they would override a CA in the settings of pip, boto3 or requests.
    ...ROOT_VARIABLES.filter((name) => env[name]).map((name) => write(name, read(env[name]))),
    // curl and httpx ignore SSL_CERT_DIR once SSL_CERT_FILE is set.
    write('SSL_CERT_FILE', [...roots, ...read(...(env.SSL_CERT_DIR?.split(delimiter) ?? []))]),
    write('NODE_EXTRA_CA_CERTS', read(env.NODE_EXTRA_CA_CERTS)),
  ]);
}
