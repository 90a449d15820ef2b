// Sets a command up for capture, and tells the user what is captured and what is not.

import { delimiter } from 'node:path';
import { loopbackVariables } from '../../lib/agent-env/base-urls.ts';
import {
  bundleFile,
  hookVariables,
  javaOptions,
  type TrustVariable,
  toNodeHook,
  trustVariables,
  tunnelVariables,
} from '../../lib/agent-env/capture-variables.ts';
import { withDirectHosts } from '../../lib/agent-env/forward-proxy.ts';
import type { Captured } from '../../sidecar/front-ends/capture/captured.ts';
import { HOOK_SOURCES, writeHookFolder } from '../../sidecar/front-ends/capture/hook-folder.ts';
import { hostOf, portOf } from '../../sidecar/front-ends/forward-proxy/destination.ts';
import { isExempt } from '../../sidecar/front-ends/forward-proxy/next-hop.ts';
import { readCertificates } from '../../sidecar/upstream/pod-cas.ts';
import type { Terminal } from '../command/command.ts';
import type { CapturePlan } from './capture-plan.ts';
import { findSystemRoots, hasSocksProxy, proxyOf } from './capture-setting.ts';
import { findNpmNodeOptions, type Runtime } from './command-runtime.ts';
import { openHookFolder } from './temporary-hook-folder.ts';

export type CommandCapture = {
  /** What is really captured, which may be less than was planned. */
  readonly mode: CapturePlan['mode'];
  /** What to add to the command's environment. */
  readonly variables: NodeJS.ProcessEnv;
  /** A whole line, or ''. */
  readonly note: string;
  readonly warnings: readonly string[];
  /** Whether the command's calls to this base URL are captured. */
  reaches(url: URL): boolean;
  /** Removes the hook folder. Never throws. */
  remove(): void;
};

const NOTES = {
  hooks: 'calls of Node and Python to model hosts and named upstreams are captured (--capture off ends that)',
  all: 'calls to model hosts and named upstreams are captured, and other HTTPS is tunnelled',
} as const;

const UNHOOKED: Partial<Record<Runtime, string>> = {
  'unhooked-python': 'Python is started with -E or -I, as pipx does, or with another PYTHONPATH',
  'unhooked-node': 'Node is started with --permission, or with other NODE_OPTIONS',
};

const NO_CAPTURE: CommandCapture = {
  mode: 'off',
  variables: {},
  note: '',
  warnings: [],
  reaches: () => false,
  remove: () => undefined,
};

/** Never throws: a command can run without capture. */
export function captureCommand(
  plan: CapturePlan,
  opened: Captured | undefined,
  { env, err }: Terminal,
): CommandCapture {
  if (opened === undefined) return NO_CAPTURE;
  const captured = hasSocksProxy(env) ? ({ ...opened, mode: 'hooks' } as const) : opened;
  const { mode } = captured;
  const trusted = mode === 'all' ? readTrustedRoots(plan, env) : new Map();
  try {
    const { path, remove } = openHookFolder(
      (folder) =>
        writeHookFolder(folder, { ...captured, isProxyOptional: plan.isDefault && !proxyOf(env) }, trusted),
      (error) => err(`flyball: warning: ${describeUnwritable(error)}\n`),
    );
    return {
      mode,
      variables: {
        ...toHookVariables(plan, env, path),
        ...(mode === 'all' && toProxyVariables(plan, env, path, captured.port)),
      },
      note: `flyball: ${NOTES[mode]}\n${describeUnhooked(plan)}`,
      warnings: mode === 'all' ? findProxyGaps(plan, env, captured) : findHookGaps(env),
      reaches: (url) => isReached(url, plan, env, captured),
      remove,
    };
  } catch (error) {
    return { ...NO_CAPTURE, warnings: [describeUnwritable(error)] };
  }
}

function describeUnhooked({ runtime }: CapturePlan): string {
  const cause = UNHOOKED[runtime];
  return cause === undefined
    ? ''
    : `flyball: ${cause}, so the hooks may not load: only HTTPS is captured, through the proxy of --capture all\n`;
}

function describeUnwritable(error: unknown): string {
  const { message, code = message } = error as NodeJS.ErrnoException; // Errors of node:fs carry a code.
  return `calls that ignore the base URLs are not governed, because no temporary folder can be written (${code}): set TMPDIR`;
}

/** The hooks reach every captured address. The proxy reaches those with TLS that NO_PROXY does not exempt. */
function isReached(
  url: URL,
  { runtime, agent }: CapturePlan,
  env: NodeJS.ProcessEnv,
  { mode, addresses }: Captured,
): boolean {
  const destination = { host: hostOf(url), port: portOf(url) };
  const hosts = [destination.host, destination.host.replace(/^[^.]+/, '*')];
  if (!hosts.some((host) => addresses.includes(`${host}:${destination.port}`))) return false;
  // The npm packages of native agents start with a script in Node.
  if (runtime === 'hooked' && agent === undefined) return true;
  return mode === 'all' && url.protocol === 'https:' && !isExempt(destination, directHosts(env).no_proxy);
}

function findHookGaps(env: NodeJS.ProcessEnv): readonly string[] {
  return /^(?!http:)\w+:\/\//i.test(proxyOf(env))
    ? ['calls through your proxy are not captured, because its URL does not begin with http://']
    : [];
}

function findProxyGaps(
  { runtime, java }: CapturePlan,
  env: NodeJS.ProcessEnv,
  { names }: Captured,
): readonly string[] {
  const entries = (env.no_proxy ?? env.NO_PROXY ?? '').toLowerCase().split(/[,\s]+/);
  const exempt = entries.find((entry) => {
    const domain = entry.replace(/^\*?\./, '');
    return names.some((name) => name === domain || name.endsWith(`.${domain}`));
  });
  return [
    ...(exempt
      ? [`NO_PROXY has ${exempt}, so native programs call that model host past Flyball: remove it`]
      : []),
    ...(runtime === 'java' && java?.kind === 'none'
      ? [`calls of Java are not captured, because ${java.problem}`]
      : []),
  ];
}

/** The hooks of an outer run are left out: they still capture the calls of this run's sidecar. */
function toHookVariables(
  { runtime, isNodeConfined }: CapturePlan,
  env: NodeJS.ProcessEnv,
  folder: string,
): NodeJS.ProcessEnv {
  const nodeHook = isNodeConfined ? '' : toNodeHook(folder, HOOK_SOURCES);
  const ofNpm = runtime === 'unhooked-node' ? findNpmNodeOptions(env) : undefined;
  return {
    ...hookVariables(env, folder, nodeHook),
    // A Node before 22.21 cannot use the proxy.
    ...(ofNpm && {
      npm_config_node_options: hookVariables({ NODE_OPTIONS: ofNpm }, folder, nodeHook).NODE_OPTIONS,
    }),
  };
}

function toProxyVariables(
  plan: CapturePlan,
  env: NodeJS.ProcessEnv,
  folder: string,
  port: number,
): NodeJS.ProcessEnv {
  return {
    ...tunnelVariables(port),
    ...directHosts(env),
    ...Object.fromEntries(trustVariablesOf(plan, env).map((name) => [name, bundleFile(folder, name)])),
    ...(plan.runtime === 'unhooked-node' && { NODE_USE_ENV_PROXY: '1' }),
    ...(plan.java?.kind === 'found' && {
      JDK_JAVA_OPTIONS: `${env.JDK_JAVA_OPTIONS ?? ''} ${javaOptions(folder, port)}`.trim(),
    }),
  };
}

function directHosts(env: NodeJS.ProcessEnv): Record<'NO_PROXY' | 'no_proxy', string> {
  const { NO_PROXY, no_proxy } = loopbackVariables(env);
  return { NO_PROXY: withDirectHosts(NO_PROXY), no_proxy: withDirectHosts(no_proxy) };
}

function trustVariablesOf({ runtime }: CapturePlan, env: NodeJS.ProcessEnv): readonly TrustVariable[] {
  // Without the hooks, requests and boto3 trust only their own roots.
  const ofPython = runtime === 'unhooked-python' ? (['REQUESTS_CA_BUNDLE'] as const) : [];
  return [...new Set([...trustVariables(env), ...ofPython])];
}

function readTrustedRoots(
  plan: CapturePlan,
  env: NodeJS.ProcessEnv,
): ReadonlyMap<TrustVariable | 'java', readonly string[]> {
  const ofJava = plan.java?.kind === 'found' ? [['java', plan.java.certificates] as const] : [];
  return new Map([
    ...trustVariablesOf(plan, env).map((name) => [name, readTrusted(env, name)] as const),
    ...ofJava,
  ]);
}

/** The certificates that the variable stands for in this environment. */
function readTrusted(env: NodeJS.ProcessEnv, name: TrustVariable): readonly string[] {
  const read = (...paths: readonly (string | undefined)[]): string[] =>
    paths.flatMap((path) => (path ? readCertificates(path) : []));
  if (name === 'NODE_EXTRA_CA_CERTS' || (name !== 'SSL_CERT_FILE' && env[name])) return read(env[name]);
  const usual = read(env.SSL_CERT_FILE || findSystemRoots());
  const roots = usual.length > 0 ? usual : process.getBuiltinModule('node:tls').rootCertificates;
  // curl and httpx ignore SSL_CERT_DIR once SSL_CERT_FILE is set.
  return [...roots, ...read(...(env.SSL_CERT_DIR?.split(delimiter) ?? []))];
}
