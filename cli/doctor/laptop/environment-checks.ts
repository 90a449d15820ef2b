// Checks the environment: Flyball's own variables, base URLs, proxies and CAs. Base URLs and proxies may contain
// passwords, so only hosts are printed.

import { X509Certificate } from 'node:crypto';
import { THIS_MACHINE } from '../../../lib/admin/view-client.ts';
import { toProxyUrl } from '../../../lib/runtime/outbound/egress.ts';
import { readSettings } from '../../../lib/runtime/settings.ts';
import { readTextFileSync } from '../../../lib/runtime/text-file.ts';
import { GATEWAY_SETTINGS } from '../../../sidecar/front-ends/gateway/settings.ts';
import { SIDECAR_SETTINGS } from '../../../sidecar/settings/settings.ts';
import { isSidecarAt } from '../../../sidecar/upstream/forwarding-loop.ts';
import { CAPTURE, type CaptureMode } from '../../capture/capture-setting.ts';
import { toShellWord } from '../../command/shell-word.ts';
import {
  describeUnclearProviders,
  overriddenProviders,
  ownUpstreams,
} from '../../local-sidecar/environment.ts';
import type { CheckFinding } from '../check.ts';
import { fromMessage, type Laptop, type LaptopCheck } from './laptop.ts';

const PROXIES = ['https_proxy', 'HTTPS_PROXY', 'http_proxy', 'HTTP_PROXY'];

/**
 * CA variables that Python and curl read. Flyball connects on behalf of those clients, but it reads these variables
 * only when capture is enabled.
 */
const CAS_OF_OTHERS = ['SSL_CERT_FILE', 'REQUESTS_CA_BUNDLE', 'CURL_CA_BUNDLE'];

const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

export const ENVIRONMENT_CHECKS: readonly LaptopCheck[] = [
  { name: 'variable-invalid', severity: 'mistake', find: findInvalidVariables },
  {
    name: 'base-url-invalid',
    severity: 'mistake',
    find: ({ env }) => {
      const own = ownUpstreams(env);
      const problems = own.kind === 'invalid' ? own.problems : [];
      return problems.map((problem) => fromMessage('environment', problem, 'correct or unset the variable'));
    },
  },
  { name: 'base-url-doubtful', severity: 'risk', find: findDoubtfulUrls },
  {
    name: 'provider-not-governed',
    severity: 'risk',
    find: findUngoverned,
  },
  {
    name: 'proxy-invalid',
    severity: 'mistake',
    find: ({ env }) =>
      PROXIES.filter((name) => !isProxy(env[name] ?? '')).map((where) => ({
        where,
        problem: 'the value is not a valid proxy URL',
        fix: `export ${where}=http://HOST:PORT`,
      })),
  },
  { name: 'proxy-doubtful', severity: 'risk', find: findDoubtfulProxies },
  { name: 'ca-invalid', severity: 'mistake', find: findInvalidCas },
  { name: 'ca-doubtful', severity: 'risk', find: findDoubtfulCas },
];

/**
 * Returns the upstreams in use. An upstream is in use if a flag or environment variable configures it, or if its
 * provider's API key is in the environment.
 */
export function usedUpstreams({ env, settings }: Laptop): Map<string, URL> {
  const own = ownUpstreams(env);
  const used = overriddenProviders(env, settings.upstreams).flatMap(({ name, baseUrlVariables }) => {
    const url = own.kind === 'found' ? own.urls.get(name) : undefined;
    const isUsed = [...baseUrlVariables, `${name.toUpperCase()}_API_KEY`].some((variable) => env[variable]);
    return url !== undefined && isUsed ? [[name, url] as const] : [];
  });
  return new Map([...used, ...(settings.upstreams ?? [])]);
}

/** Returns the certificates in a PEM file, or an empty list if the file is unreadable or any certificate is corrupt. */
export function readCertificates(file: string | undefined): X509Certificate[] {
  try {
    const blocks = file ? readTextFileSync(file).match(PEM) : undefined;
    return (blocks ?? []).map((pem) => new X509Certificate(pem));
  } catch {
    return [];
  }
}

/** The doctor accepts only some of the settings of `flyball serve`, so its own start does not validate the others. */
function findInvalidVariables({ env, secretEnv }: Laptop): CheckFinding[] {
  const all = { ...env, ...secretEnv?.reveal() };
  const source = { flag: { get: () => undefined }, env: { get: (name: string) => all[name] } };
  const read = readSettings({ ...SIDECAR_SETTINGS, ...GATEWAY_SETTINGS }, source);
  const fix = 'correct or unset the variable, because flyball serve does not start with it';
  return read.kind === 'invalid'
    ? read.problems.map((problem) => ({ where: 'environment', problem, fix }))
    : [];
}

function findDoubtfulUrls(laptop: Laptop): CheckFinding[] {
  return [...usedUpstreams(laptop)].flatMap(([name, url]) => {
    if (laptop.join !== undefined && isSidecarAt(url, Number(laptop.join.port))) return [];
    const { protocol, hostname, host, pathname } = url;
    const where = `the base URL of ${name}`;
    const isHere = THIS_MACHINE.test(hostname);
    if (isHere && pathname.includes('/@')) {
      const problem = `the URL points to a sidecar at ${host}, so calls pass through two sidecars, and fail once that sidecar exits`;
      return [{ where, problem, fix: 'unset the base URL; to share a sidecar, use flyball run --join' }];
    }
    const problem = `API keys and prompts are sent to ${host} without TLS`;
    return protocol === 'http:' && !isHere ? [{ where, problem, fix: 'use an https:// address' }] : [];
  });
}

function findUngoverned({ env, settings }: Laptop): CheckFinding[] {
  // Skip these warnings if a base URL is invalid. That problem is reported separately, and `run` would exit before
  // printing them.
  if (ownUpstreams(env).kind === 'invalid') return [];
  const lines =
    describeUnclearProviders(env, settings.upstreams, captureOf(env)).match(/(?<=^flyball: warning: ).+/gm) ??
    [];
  return lines.map((line) =>
    fromMessage('environment', line, 'see docs/guides/agents-and-providers.md#providers'),
  );
}

function captureOf(env: NodeJS.ProcessEnv): CaptureMode {
  const parsed = CAPTURE.parser.parse(env[CAPTURE.env] ?? '');
  return parsed.kind === 'valid' ? parsed.value : 'hooks';
}

function isProxy(text: string): boolean {
  try {
    toProxyUrl(text);
    return true;
  } catch {
    return false;
  }
}

function findDoubtfulProxies({ env }: Laptop): CheckFinding[] {
  const all = ['ALL_PROXY', 'all_proxy'].find((name) => env[name]);
  const found: CheckFinding[] = [];
  if (all !== undefined && !env.HTTPS_PROXY && !env.https_proxy) {
    const problem = 'Flyball ignores this variable, and connects to providers directly';
    found.push({ where: all, problem, fix: `export HTTPS_PROXY="$${all}"` });
  }
  if (env.HTTPS_PROXY && env.https_proxy && env.HTTPS_PROXY !== env.https_proxy) {
    const problem = 'https_proxy has a different value, and takes precedence in Flyball';
    found.push({ where: 'HTTPS_PROXY', problem, fix: 'unset one of the two variables' });
  }
  const direct = (env.no_proxy || env.NO_PROXY || '').split(/[\s,]+/);
  if ((env.HTTP_PROXY || env.http_proxy || all) && !direct.includes('127.0.0.1') && !direct.includes('*')) {
    const problem =
      '127.0.0.1 is not listed, so agents not started by flyball run call their sidecar through the proxy';
    found.push({ where: 'NO_PROXY', problem, fix: 'add 127.0.0.1 to NO_PROXY and no_proxy' });
  }
  return found;
}

function findInvalidCas({ env, settings }: Laptop): CheckFinding[] {
  const files = { '--upstream-ca': settings.upstreamCa, NODE_EXTRA_CA_CERTS: env.NODE_EXTRA_CA_CERTS };
  return Object.entries(files).flatMap(([where, file]) => {
    const certificates = readCertificates(file);
    if (!file || certificates.some(({ validToDate }) => validToDate.getTime() > Date.now())) return [];
    const problem =
      certificates.length === 0
        ? `cannot read PEM certificates from ${file}`
        : `every certificate in ${file} has expired`;
    return [{ where, problem, fix: "specify a file that contains your CA's current certificate" }];
  });
}

function findDoubtfulCas({ env, settings }: Laptop): CheckFinding[] {
  const found: CheckFinding[] = [];
  const files = [settings.upstreamCa, env.NODE_EXTRA_CA_CERTS];
  const where = CAS_OF_OTHERS.find((name) => env[name]);
  if (where !== undefined && !files.some(Boolean) && captureOf(env) === 'off') {
    const problem = "Flyball connects to providers on the agent's behalf, and ignores this variable";
    found.push({ where, problem, fix: `export FLYBALL_UPSTREAM_CA=${toShellWord(env[where] ?? '')}` });
  }
  if (env.NODE_TLS_REJECT_UNAUTHORIZED === '0') {
    const name = 'NODE_TLS_REJECT_UNAUTHORIZED';
    const fix = `unset ${name}, and pass any private CA with --upstream-ca FILE`;
    found.push({ where: name, problem: 'this variable disables TLS certificate verification', fix });
  }
  return found;
}
