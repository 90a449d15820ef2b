// Sets a command up for capture, and tells the user what is captured and what is not.

import { chmodSync, lstatSync, mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import {
  HOOK_FOLDER_PREFIX,
  hookVariables,
  type TrustVariable,
  trustVariables,
  tunnelVariables,
} from '../../lib/agent-env/capture-variables.ts';
import { withDirectHosts } from '../../lib/agent-env/forward-proxy.ts';
import type { Captured } from '../../sidecar/front-ends/capture/captured.ts';
import { writeHookFolder } from '../../sidecar/front-ends/capture/hook-folder.ts';
import { readCertificates } from '../../sidecar/upstream/pod-cas.ts';
import { findSystemRoots } from './capture-setting.ts';

/** `note` and `warnings` are whole lines, or ''. */
export type CommandCapture = CaptureEnvironment & { readonly note: string; readonly warnings: string };

/** The user's environment, and whether its Node is older than 18.18. */
export type OwnSetup = { readonly env: NodeJS.ProcessEnv; readonly isNodeOld: boolean };

const NOTES = {
  hooks: 'calls of Node and Python to model hosts and named upstreams are captured (--capture off ends that)',
  all: 'calls to model hosts and named upstreams are captured, and other HTTPS is tunnelled',
} as const;

/** Claude Code is a native program. For each of its clouds: the variable that chooses it, and that of its base URL. */
const CLOUDS_OF_CLAUDE_CODE = [
  ['Bedrock', 'CLAUDE_CODE_USE_BEDROCK', 'ANTHROPIC_BEDROCK_BASE_URL'],
  ['Foundry', 'CLAUDE_CODE_USE_FOUNDRY', 'ANTHROPIC_FOUNDRY_BASE_URL'],
] as const;

const OTHERS_WRITE = 0o022;

type CaptureEnvironment = {
  readonly env: NodeJS.ProcessEnv;
  /** Removes the folder. Programs that start later run without hooks. Never throws. */
  remove(): void;
};

/** `env` is the governed environment. Never throws: a command can run without capture. */
export function captureCommand(
  env: NodeJS.ProcessEnv,
  own: OwnSetup,
  opened: Captured | undefined,
): CommandCapture {
  const none = { env, remove: () => undefined, note: '', warnings: '' };
  if (opened === undefined) return none;
  // No tunnel goes through a SOCKS proxy, so under `all` every other host would be out of reach.
  const captured = /^socks/i.test(proxyOf(own.env)) ? ({ ...opened, mode: 'hooks' } as const) : opened;
  try {
    const gaps = captured.mode === 'all' ? findExemptHost(own.env, captured) : findUnhooked(own.env, env);
    return {
      ...withCapture(env, captured, own.isNodeOld),
      note: `flyball: ${NOTES[captured.mode]}\n`,
      warnings: gaps.map((gap) => `flyball: warning: ${gap}\n`).join(''),
    };
  } catch (error) {
    const { message, code = message } = error as NodeJS.ErrnoException; // Errors of node:fs carry a code.
    const problem = `calls that ignore the base URLs are not governed, because no temporary folder can be written (${code}): set TMPDIR`;
    return { ...none, warnings: `flyball: warning: ${problem}\n` };
  }
}

function proxyOf(env: NodeJS.ProcessEnv): string {
  return env.https_proxy || env.HTTPS_PROXY || env.all_proxy || env.ALL_PROXY || '';
}

/** The user's settings by which model calls go past the hooks. */
function findUnhooked(own: NodeJS.ProcessEnv, governed: NodeJS.ProcessEnv): readonly string[] {
  const clouds = CLOUDS_OF_CLAUDE_CODE.filter(([, choice, url]) => own[choice] && governed[url] === own[url]);
  return [
    ...(/^(?!http:)\w+:\/\//i.test(proxyOf(own))
      ? ['calls through your proxy are not captured, because its URL does not begin with http://']
      : []),
    ...clouds.map(([name]) => `calls of Claude Code to ${name} are not governed: give --capture all`),
  ];
}

/** The entry of NO_PROXY by which model calls go past the tunnels. */
function findExemptHost(env: NodeJS.ProcessEnv, { names }: Captured): readonly string[] {
  const entries = (env.no_proxy ?? env.NO_PROXY ?? '').toLowerCase().split(/[,\s]+/);
  const exempt = entries.find((entry) => {
    const domain = entry.replace(/^\*?\./, '');
    return names.some((name) => name === domain || name.endsWith(`.${domain}`));
  });
  return exempt
    ? [`NO_PROXY has ${exempt}, so native programs call that model host past Flyball: remove it`]
    : [];
}

/**
 * Adds to the command's `env`. The hooks of an outer run are left out: they still capture the calls of this run's
 * sidecar. Throws the system's error if the files cannot be written.
 */
function withCapture(env: NodeJS.ProcessEnv, captured: Captured, isNodeOld: boolean): CaptureEnvironment {
  const folder = mkdtempSync(join(findOwnTemporaryFolder(), HOOK_FOLDER_PREFIX));
  const remove = (): void => {
    try {
      rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
    } catch {
      // Python may have left compiled files there as another user.
    }
  };
  try {
    chmodSync(folder, 0o755);
    const isAll = captured.mode === 'all';
    const trust = isAll ? [...trustVariables(env, folder)] : [];
    writeHookFolder(folder, captured, new Map(trust.map(([name]) => [name, readTrusted(env, name)])));
    const forOthers = isAll && { ...toProxyVariables(env, captured.port), ...Object.fromEntries(trust) };
    return { env: { ...env, ...hookVariables(env, folder, isNodeOld), ...forOthers }, remove };
  } catch (error) {
    remove();
    throw error;
  }
}

/** A process that goes on after the run still loads hooks from the folder's path. So no other user may be able to make that. */
function findOwnTemporaryFolder(): string {
  const usual = resolve(tmpdir());
  const uid = process.getuid?.();
  if (uid === undefined || (statSync(usual).mode & OTHERS_WRITE) === 0) return usual;
  const own = join(usual, `flyball-hooks-${uid}`);
  // The command may change its user.
  if (mkdirSync(own, { recursive: true, mode: 0o711 }) !== undefined) chmodSync(own, 0o711);
  const stats = lstatSync(own);
  if (stats.uid !== uid || (stats.mode & OTHERS_WRITE) !== 0) throw new Error(`others can write to ${own}`);
  return own;
}

function toProxyVariables(
  { NO_PROXY = '', no_proxy = '' }: NodeJS.ProcessEnv,
  port: number,
): NodeJS.ProcessEnv {
  return {
    ...tunnelVariables(port),
    NO_PROXY: withDirectHosts(NO_PROXY),
    no_proxy: withDirectHosts(no_proxy),
  };
}

/** The certificates that the variable stands for in this environment. */
function readTrusted(env: NodeJS.ProcessEnv, name: TrustVariable): readonly string[] {
  const read = (...paths: readonly (string | undefined)[]): string[] =>
    paths.flatMap((path) => (path ? readCertificates(path) : []));
  if (name !== 'SSL_CERT_FILE') return read(env[name]);
  const usual = read(env.SSL_CERT_FILE || findSystemRoots());
  const roots = usual.length > 0 ? usual : process.getBuiltinModule('node:tls').rootCertificates;
  // curl and httpx ignore SSL_CERT_DIR once SSL_CERT_FILE is set.
  return [...roots, ...read(...(env.SSL_CERT_DIR?.split(delimiter) ?? []))];
}
