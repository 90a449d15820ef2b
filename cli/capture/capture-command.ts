// Sets up traffic capture for a command, and reports to the user which traffic is captured.

import { mkdirSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { coversHost, GovernedHosts } from '../../core/providers/hosts.ts';
import { loopbackVariables, withLoopback } from '../../lib/agent-env/base-urls.ts';
import {
  bundleFile,
  type HookVariable,
  hookVariables,
  javaOptions,
  type TrustVariable,
  toNodeHook,
  trustVariables,
  tunnelVariables,
} from '../../lib/agent-env/capture-variables.ts';
import { withDirectHosts } from '../../lib/agent-env/forward-proxy.ts';
import { isInNoProxy } from '../../lib/runtime/outbound/egress.ts';
import type { Captured } from '../../sidecar/front-ends/capture/captured.ts';
import {
  type ChildSettings,
  HOOK_SOURCES,
  writeHookFolder,
} from '../../sidecar/front-ends/capture/hook-folder.ts';
import { hostOf, portOf } from '../../sidecar/front-ends/hosts/destination.ts';
import { readCertificates } from '../../sidecar/upstream/pod-cas.ts';
import type { Terminal } from '../command/command.ts';
import { findExecutable } from '../command/local-files.ts';
import { findSystemRoots, proxyOf } from './capture-setting.ts';
import type { CommandPlan } from './command-plan.ts';
import { findNpmNodeOptions, GO_TRUST_SETTING, type Runtime } from './command-runtime.ts';
import { MODEL_PATH } from './model-paths.ts';
import { COMMAND_LINE } from './project-variables.ts';
import { openHookFolder } from './temporary-hook-folder.ts';

export type CommandCapture = {
  /** The effective capture mode: `off` if capture could not be set up. */
  readonly mode: CommandPlan['mode'];
  /** Variables to add to the command's environment. */
  readonly variables: NodeJS.ProcessEnv;
  /** Messages for the user, one sentence each. */
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
  /** The folder in which the hooks report calls to hosts that are not captured. Undefined if hooks are not used. */
  readonly reportFolder: string | undefined;
  /** Whether the command's calls to this base URL are captured. */
  reaches(url: URL): boolean;
  /** Removes the hook folder. Never throws. */
  remove(): void;
};

const UNHOOKED_REASONS: Partial<Record<Runtime, string>> = {
  'unhooked-python': 'Python is started with -E or -I (as pipx does) or with a different PYTHONPATH',
  'unhooked-node': 'Node is started with --permission or with different NODE_OPTIONS',
};

/**
 * The name of the report folder. It must not collide with a Python package name, because it is inside a folder on
 * PYTHONPATH.
 */
const REPORT_FOLDER = 'host-reports';

// The path is relative to the bundle, dist/bundle/.
const CURL_SHIM_FOLDER = fileURLToPath(new URL('../../bin/curl', import.meta.url));

const NO_CAPTURE: CommandCapture = {
  mode: 'off',
  variables: {},
  notes: [],
  warnings: [],
  reportFolder: undefined,
  reaches: () => false,
  remove: () => undefined,
};

/** Sets up capture for a command. Never throws, because the command can still run without capture. */
export function captureCommand(
  plan: CommandPlan,
  captured: Captured | undefined,
  { env, err }: Pick<Terminal, 'env' | 'err'>,
  keychainCas: readonly string[] = [],
): CommandCapture {
  if (captured === undefined) return NO_CAPTURE;
  const { mode } = captured;
  const trusted = mode === 'all' ? readTrustedRoots(plan, env, keychainCas) : new Map();
  try {
    const { path, remove } = openHookFolder(
      (folder) => {
        const reports = { folder: join(folder, REPORT_FOLDER), modelPath: MODEL_PATH };
        mkdirSync(reports.folder, { recursive: true, mode: 0o700 });
        const children = toChildSettings(plan, env, folder, captured.port);
        return [reports.folder, ...writeHookFolder(folder, { ...captured, children, reports }, trusted)];
      },
      (error) => err(`flyball: warning: ${describeUnwritable(error)}\n`),
    );
    return {
      mode,
      variables: {
        ...toHookVariables(plan, env, path),
        ...(mode === 'all' && toProxyVariables(plan, env, path, captured.port)),
      },
      notes: [...describePlatform(plan), ...describeUnhooked(plan, mode), ...describeProjectVariables(plan)],
      warnings: mode === 'all' ? findProxyGaps(plan, env, captured) : findHookGaps(plan, env),
      reportFolder: join(path, REPORT_FOLDER),
      reaches: (url) => isReached(url, plan, env, captured),
      remove,
    };
  } catch (error) {
    return { ...NO_CAPTURE, warnings: [describeUnwritable(error)] };
  }
}

function describePlatform({ platform, runtime }: CommandPlan): readonly string[] {
  if (platform !== 'darwin') return [];
  return runtime === 'builtin-roots'
    ? [
        'this command ignores SSL_CERT_FILE, so only base URLs govern its own calls: see docs/explanation/capture.md#macos',
      ]
    : ['programs that trust only the keychain are not captured: see docs/explanation/capture.md#macos'];
}

function describeUnhooked({ runtime }: CommandPlan, mode: Captured['mode']): readonly string[] {
  const cause = mode === 'all' ? UNHOOKED_REASONS[runtime] : undefined;
  return cause === undefined
    ? []
    : [`${cause}, so the hooks may not load, and only its HTTPS traffic is captured`];
}

function describeProjectVariables({ projectVariables }: CommandPlan): readonly string[] {
  return projectVariables.map(
    ({ name, source, kind }) =>
      `${source} ${kind === 'default' ? 'has a default for' : 'replaces'} ${name}, so ${name === 'PYTHONPATH' ? 'Python' : 'Node'} programs that a shell or make starts are governed only if they use a base URL or HTTPS_PROXY`,
  );
}

function describeUnwritable(error: unknown): string {
  const { message, code = message } = error as NodeJS.ErrnoException; // Errors of node:fs carry a code.
  return `calls that ignore the base URLs are not governed: failed to write to a temporary folder (${code}); set TMPDIR`;
}

/**
 * Whether calls to a URL are intercepted. The hooks intercept every captured address. The proxy intercepts only TLS
 * addresses that are not in NO_PROXY.
 */
function isReached(
  url: URL,
  plan: CommandPlan,
  env: NodeJS.ProcessEnv,
  { mode, addresses }: Captured,
): boolean {
  const { runtime, agent, java } = plan;
  const [host, port] = [hostOf(url), portOf(url)];
  if (![host, host.replace(/^[^.]+/, '*')].some((name) => addresses.includes(`${name}:${port}`)))
    return false;
  // Known agents are excluded here: a native agent installed from npm is launched by a Node script, so it only appears
  // to load the hooks.
  if (runtime === 'hooked' && agent === undefined) return true;
  if (runtime === 'java' && java?.kind !== 'found') return false;
  return (
    mode === 'all' && url.protocol === 'https:' && !isInNoProxy(host, port, directHosts(plan, env).no_proxy)
  );
}

function findHookGaps({ runtime, proxyProblem }: CommandPlan, env: NodeJS.ProcessEnv): readonly string[] {
  if (/^(?!http:)\w+:\/\//i.test(proxyOf(env)))
    return ['calls through your proxy are not captured, because its URL does not begin with http://'];
  if (proxyProblem !== undefined)
    return [
      `only base URLs and hooks govern this command, because ${proxyProblem}: see docs/explanation/capture.md#capture`,
    ];
  const cause = UNHOOKED_REASONS[runtime];
  return cause === undefined
    ? []
    : [`${cause}, so calls that ignore the base URLs are not captured: use --capture all`];
}

function findProxyGaps(plan: CommandPlan, env: NodeJS.ProcessEnv, { names }: Captured): readonly string[] {
  const { runtime, java } = plan;
  const { no_proxy } = directHosts(plan, env);
  const exempt = names.find(
    (host) => !isInNoProxy(host, 443, withLoopback('')) && isInNoProxy(host, 443, no_proxy),
  );
  return [
    ...(exempt
      ? [
          `NO_PROXY includes ${exempt}, so native programs that ignore the base URLs bypass Flyball for that host: remove the entry`,
        ]
      : []),
    ...(runtime === 'java' && java?.kind === 'none'
      ? [`calls from Java are not captured, because ${java.problem}`]
      : []),
  ];
}

/**
 * Returns the environment variables that load the hooks. In a nested run, the outer run's hooks are left out, because
 * they already capture the calls that this run's sidecar makes.
 */
function toHookVariables(plan: CommandPlan, env: NodeJS.ProcessEnv, folder: string): NodeJS.ProcessEnv {
  const nodeHook = plan.isNodeConfined ? '' : toNodeHook(folder, HOOK_SOURCES);
  const npmOptions = mayLoseNodeHook(plan, env) ? findNpmNodeOptions(env) : undefined;
  return {
    ...hookVariables(env, folder, nodeHook),
    ...Object.fromEntries(withheldFromCommand(plan).map((name) => [name, env[name]])),
    // Also add the hook to npm's `node-options`. The proxy is not an alternative, because Node before 22.21 cannot use
    // it.
    ...(npmOptions && {
      npm_config_node_options: hookVariables({ NODE_OPTIONS: npmOptions }, folder, nodeHook).NODE_OPTIONS,
    }),
  };
}

/** Node and Python still get a variable that has a default, because their hook unsets it before the program runs. */
function withheldFromCommand({ projectVariables, runtime }: CommandPlan): readonly HookVariable[] {
  return projectVariables
    .filter(({ kind, source }) => kind === 'default' && (runtime !== 'hooked' || source === COMMAND_LINE))
    .map(({ name }) => name);
}

function toChildSettings(
  { projectVariables, hidesProxyFrom }: CommandPlan,
  env: NodeJS.ProcessEnv,
  folder: string,
  port: number,
): ChildSettings {
  const hooks = hookVariables({}, folder, toNodeHook(folder, HOOK_SOURCES));
  const defaults = projectVariables.filter(({ kind }) => kind === 'default');
  const hidden = {
    ...Object.fromEntries(defaults.map(({ name }) => [name, hooks[name]])),
    ...(hidesProxyFrom === 'all' && tunnelVariables(port)),
  };
  return {
    hooks,
    bundle: bundleFile(folder, 'SSL_CERT_FILE'),
    hiddenInNode: hidden,
    hiddenInTests: hidesProxyFrom === 'test-runners' ? tunnelVariables(port) : undefined,
    hiddenInPython: {
      ...hidden,
      ...Object.fromEntries(pythonTrustVariables(env).map((name) => [name, bundleFile(folder, name)])),
    },
  };
}

function toProxyVariables(
  plan: CommandPlan,
  env: NodeJS.ProcessEnv,
  folder: string,
  port: number,
): NodeJS.ProcessEnv {
  return {
    ...tunnelVariables(port),
    ...directHosts(plan, env),
    ...withCurlShim(plan, env),
    ...(!plan.hasForwardProxy && withoutDisabledProxies(env)),
    ...Object.fromEntries(trustVariablesOf(env).map((name) => [name, bundleFile(folder, name)])),
    // The setting is off by default in a module that declares an older Go version. The last value wins.
    ...(plan.platform === 'darwin' && {
      GODEBUG: [env.GODEBUG, `${GO_TRUST_SETTING}=1`].filter(Boolean).join(),
    }),
    ...(mayLoseNodeHook(plan, env) && { NODE_USE_ENV_PROXY: '1' }),
    ...(plan.java?.kind === 'found' && {
      [plan.java.variable]: `${env[plan.java.variable] ?? ''} ${javaOptions(folder, port)}`.trim(),
    }),
  };
}

/** Keeps `curl --resolve` working, unless the user has chosen a proxy, behind which curl ignores it anyway. */
function withCurlShim({ hasForwardProxy }: CommandPlan, env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  if (hasForwardProxy || proxyOf(env) || !findExecutable('curl', env.PATH)) return {};
  return { PATH: `${CURL_SHIM_FOLDER}${delimiter}${env.PATH}` };
}

/**
 * Whether a Node process may start without the hook. This includes a command that keeps its base URLs, because it may
 * start npm later, and npm's `node-options` replace NODE_OPTIONS.
 */
function mayLoseNodeHook(plan: CommandPlan, env: NodeJS.ProcessEnv): boolean {
  return (
    plan.runtime === 'unhooked-node' ||
    withheldFromCommand(plan).includes('NODE_OPTIONS') ||
    plan.projectVariables.some(({ name, kind }) => name === 'NODE_OPTIONS' && kind === 'replacement') ||
    (plan.keepsBaseUrls && findNpmNodeOptions(env) !== undefined)
  );
}

/** `NO_PROXY=*` disables the user's proxies. `directHosts` drops the `*`, so they must be unset to stay disabled. */
function withoutDisabledProxies(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  if (loopbackVariables(env).no_proxy !== '*') return {};
  const names = Object.keys(env).filter((name) => /^(?:http|ftp|wss?|all)_proxy$/i.test(name));
  return Object.fromEntries(names.map((name) => [name, undefined]));
}

/**
 * Returns the command's NO_PROXY, without the providers' hosts, which the sidecar still reaches directly. Other entries
 * stay, because they also apply to plain HTTP and to a proxy in a tool's own settings. With the forward proxy all stay,
 * because they exempt a host from its rules.
 */
function directHosts(
  { hasForwardProxy }: CommandPlan,
  env: NodeJS.ProcessEnv,
): Record<'NO_PROXY' | 'no_proxy', string> {
  const providers = hasForwardProxy ? [] : new GovernedHosts(env).names;
  const isKept = (entry: string): boolean =>
    !coversHost(providers, entry.trim().toLowerCase().replace(/^\./, '*.').replace(/:443$/, ''));
  const toList = (own: string): string => withDirectHosts(own.split(',').filter(isKept).join());
  const { NO_PROXY, no_proxy } = loopbackVariables(env);
  return { NO_PROXY: toList(NO_PROXY), no_proxy: toList(no_proxy) };
}

function trustVariablesOf(env: NodeJS.ProcessEnv): readonly TrustVariable[] {
  return [...trustVariables(env), ...pythonTrustVariables(env)];
}

/**
 * Without the hook, `requests` and `boto3` trust only their bundled roots. The hook hides this variable, because it
 * overrides a CA that the program has configured.
 */
function pythonTrustVariables(env: NodeJS.ProcessEnv): readonly TrustVariable[] {
  return env.REQUESTS_CA_BUNDLE === undefined ? ['REQUESTS_CA_BUNDLE'] : [];
}

function readTrustedRoots(
  plan: CommandPlan,
  env: NodeJS.ProcessEnv,
  keychainCas: readonly string[],
): ReadonlyMap<TrustVariable | 'java', readonly string[]> {
  const javaRoots = plan.java?.kind === 'found' ? [['java', plan.java.certificates] as const] : [];
  return new Map([
    ...trustVariablesOf(env).map((name) => [name, readTrusted(env, name, keychainCas)] as const),
    ...javaRoots,
  ]);
}

/** Returns the certificates that are trusted through the CA variable `name` in this environment. */
function readTrusted(
  env: NodeJS.ProcessEnv,
  name: TrustVariable,
  keychainCas: readonly string[],
): readonly string[] {
  const read = (...paths: readonly (string | undefined)[]): string[] =>
    paths.flatMap((path) => (path ? readCertificates(path) : []));
  if (name === 'NODE_EXTRA_CA_CERTS' || (name !== 'SSL_CERT_FILE' && env[name])) return read(env[name]);
  if (name === 'REQUESTS_CA_BUNDLE' && env.CURL_CA_BUNDLE) return read(env.CURL_CA_BUNDLE);
  const usual = read(env.SSL_CERT_FILE || findSystemRoots());
  const roots = usual.length > 0 ? usual : process.getBuiltinModule('node:tls').rootCertificates;
  const added = env.SSL_CERT_FILE ? [] : keychainCas;
  // curl and httpx ignore SSL_CERT_DIR once SSL_CERT_FILE is set.
  return [...roots, ...added, ...read(...(env.SSL_CERT_DIR?.split(delimiter) ?? []))];
}
