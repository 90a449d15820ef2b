// Turns the proxy in System Settings into environment variables. The sidecar reads only those, and Python ignores System
// Settings as soon as a run sets NO_PROXY. The settings are read only at startup, so `flyball serve` must be restarted
// after they change.

import { execFile } from 'node:child_process';
import { isIP } from 'node:net';
import { promisify } from 'node:util';
import { loopbackVariables } from '../../lib/agent-env/base-urls.ts';
import { formatEndpoint } from '../../lib/runtime/sockets/endpoint.ts';

const TIMEOUT_MS = 5_000;

const FIX = "set HTTPS_PROXY to the proxy's URL, or to an empty value to connect directly";

/** The top-level values of `scutil --proxy`. Deeper ones belong to single network interfaces. */
type ProxyValues = Readonly<Partial<Record<string, string>>>;

/** Adds the system proxy to `env`, unless that already chooses or disables a proxy. Never rejects. */
export async function exportSystemProxy(
  env: NodeJS.ProcessEnv,
  warn: (warning: string) => void,
  scutil = '/usr/sbin/scutil',
): Promise<void> {
  const { no_proxy: ownExceptions } = loopbackVariables(env);
  if (ownExceptions === '*' || Object.keys(env).some((name) => /^(?:https?|all)_proxy$/i.test(name))) return;
  const options = { env: {}, timeout: TIMEOUT_MS };
  const result = await promisify(execFile)(scutil, ['--proxy'], options).catch(() => undefined);
  if (result === undefined) return warn(`failed to read the system proxy with scutil: ${FIX}`);
  const values: ProxyValues = Object.fromEntries(
    [...result.stdout.matchAll(/^ {2}(\w+) : (.*)/gm)].map((match) => match.slice(1)),
  );
  const exceptions = parseExceptions(result.stdout);
  if (exceptions.includes('*')) return;
  const [https, http] = [urlOf(values, 'HTTPS'), urlOf(values, 'HTTP')];
  if (https === undefined) {
    const cause = findUnsupported(values);
    if (cause !== undefined) warn(`the system proxy is not used, because it ${cause}: ${FIX}`);
    return;
  }
  const hasOwnExceptions = Boolean(env.NO_PROXY || env.no_proxy);
  const noProxy = [
    ...new Set([...ownExceptions.split(','), ...exceptions.flatMap((each) => toNoProxy(each) ?? [])]),
  ].join();
  Object.assign(env, { HTTPS_PROXY: https, https_proxy: https, NO_PROXY: noProxy, no_proxy: noProxy });
  Object.assign(env, http && { HTTP_PROXY: http, http_proxy: http });
  const lost = findLostExceptions(values, exceptions);
  if (lost.length > 0 && !hasOwnExceptions)
    warn(`these exceptions of the system proxy do not apply: ${lost.join(', ')}; list the hosts in NO_PROXY`);
}

/** Returns undefined if that proxy is off, or if it needs a password, which only the keychain has. */
function urlOf(values: ProxyValues, kind: 'HTTP' | 'HTTPS'): string | undefined {
  const address = values[`${kind}Proxy`];
  if (values[`${kind}Enable`] !== '1' || !address || values[`${kind}User`]) return undefined;
  return URL.parse(`http://${formatEndpoint({ address, port: Number(values[`${kind}Port`] ?? 80) })}`)
    ?.origin;
}

function findUnsupported(values: ProxyValues): string | undefined {
  if (values.HTTPSEnable === '1') return values.HTTPSUser ? 'needs a password' : 'has an invalid address';
  if (values.ProxyAutoConfigEnable === '1') return 'is configured by a PAC file';
  if (values.ProxyAutoDiscoveryEnable === '1') return 'is discovered automatically';
  if (values.SOCKSEnable === '1') return 'is a SOCKS proxy';
  // The sidecar would send HTTPS to a proxy in HTTP_PROXY too.
  return values.HTTPEnable === '1' ? 'serves only plain HTTP' : undefined;
}

function findLostExceptions(values: ProxyValues, exceptions: readonly string[]): readonly string[] {
  return [
    // Proxy programs add `<local>` by default, so it does not show that the user has such hosts.
    ...exceptions.filter((each) => each !== '<local>' && toNoProxy(each) === undefined),
    ...(values.ExcludeSimpleHostnames === '1' ? ['simple host names'] : []),
    ...(values.ProxyAutoConfigEnable === '1' ? ['its PAC file'] : []),
    ...(values.ProxyAutoDiscoveryEnable === '1' ? ['automatic discovery'] : []),
  ];
}

function parseExceptions(output: string): readonly string[] {
  const list = /^ {2}ExceptionsList : <array> \{([^}]*)/m.exec(output)?.[1] ?? '';
  return list.replaceAll(/^ *\d+ : /gm, '').match(/[^\s,]+/g) ?? [];
}

/** Converts an exception such as `*.local`, `169.254/16` or `10.*`. Returns undefined if NO_PROXY cannot express it. */
function toNoProxy(exception: string): string | undefined {
  if (isIP(exception) !== 0) return exception;
  const [, prefix, bits] = /^(\d+(?:\.\d+){0,3})(?:(?:\.\*)+|\/(\d+))?$/.exec(exception) ?? [];
  if (prefix === undefined) return /^(?:\*(?=\.))?([\w.-]+(?::\d+)?)$/.exec(exception)?.[1];
  const octets = prefix.split('.');
  return `${[...octets, 0, 0, 0].slice(0, 4).join('.')}/${bits ?? 8 * octets.length}`;
}
