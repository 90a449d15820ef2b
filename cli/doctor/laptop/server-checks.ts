// Checks of ports and servers. Other hosts are contacted only if the user asked for that.

import { createServer } from 'node:net';
import { mapOf } from '../../../core/common/plain-value.ts';
import { isJoinable } from '../../../lib/admin/join-protocol.ts';
import { getView } from '../../../lib/admin/view-client.ts';
import { CALL_PORT, HEALTH_PORT } from '../../../lib/agent-env/ports.ts';
import { sendRequest } from '../../../lib/runtime/outbound/client.ts';
import { proxyFromEnv } from '../../../lib/runtime/outbound/egress.ts';
import { findLocalSidecars, type LocalSidecar } from '../../machine/registry.ts';
import type { CheckFinding } from '../check.ts';
import { readCertificates, usedUpstreams } from './environment-checks.ts';
import { fromMessage, type Laptop, type LaptopCheck } from './laptop.ts';

const CONNECT_MS = 10_000;

export const SERVER_CHECKS: readonly LaptopCheck[] = [
  { name: 'port-taken', severity: 'mistake', find: (laptop) => findPortsInUse(laptop, false) },
  { name: 'default-port-taken', severity: 'risk', find: (laptop) => findPortsInUse(laptop, true) },
  {
    name: 'server-doubtful',
    severity: 'risk',
    find: async (laptop) =>
      (await Promise.all(sidecarsOf(laptop).map((each) => examine(each, laptop)))).flat(),
  },
  {
    name: 'join-fails',
    severity: 'mistake',
    find: async ({ join, mayConnect, tryJoin }) => {
      const problems =
        join === undefined || (join.protocol === 'https:' && !mayConnect) ? [] : await tryJoin(join);
      return problems.map((problem) =>
        fromMessage(`--join ${join?.origin}`, problem, "contact the server's administrator"),
      );
    },
  },
  {
    name: 'join-not-tried',
    severity: 'risk',
    find: ({ join, mayConnect }) =>
      join?.protocol === 'https:' && !mayConnect
        ? [{ where: `--join ${join.origin}`, problem: 'the host was not contacted', fix: 'add --connect' }]
        : [],
  },
  { name: 'upstream-unreachable', severity: 'mistake', find: findUnreachable },
];

function sidecarsOf({ env, hang }: Laptop): LocalSidecar[] {
  return hang === undefined ? findLocalSidecars(env) : [];
}

async function findPortsInUse(laptop: Laptop, ofDefaults: boolean): Promise<CheckFinding[]> {
  if (laptop.join !== undefined) return [];
  const { port, healthPort } = laptop.settings;
  const ports = [
    { flag: '--port', port, isDefault: port === CALL_PORT },
    { flag: '--health-port', port: healthPort, isDefault: healthPort === HEALTH_PORT },
  ];
  const owner = sidecarsOf(laptop).find(({ origin }) => Number(origin.port) === port);
  const found: CheckFinding[] = [];
  for (const each of ports.filter(({ isDefault }) => isDefault === ofDefaults)) {
    if (await isFree(each.port)) continue;
    const effect = ofDefaults
      ? 'flyball run uses another port, and flyball serve fails to start'
      : 'Flyball fails to start';
    const where = `port ${each.port}`;
    if (owner === undefined || each.port !== port) {
      found.push({
        where,
        problem: `the port is unavailable, so ${effect}`,
        fix: `choose another port with ${each.flag}`,
      });
      continue;
    }
    // A gateway denies the calls at this port.
    const fix = owner.isGateway
      ? 'choose other ports'
      : `share that server's limits with flyball run --join ${owner.origin.origin}, or choose other ports`;
    return [{ where, problem: `the port is in use by ${owner.name}, so ${effect}`, fix }];
  }
  return found;
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().on('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

async function examine({ origin, name, pid }: LocalSidecar, { version }: Laptop): Promise<CheckFinding[]> {
  const about = await getView(origin, '/v1/about');
  if (about.kind === 'unavailable')
    return [
      {
        where: name,
        problem: 'the server is not responding',
        fix: `if the process is suspended, run kill -CONT ${pid}`,
      },
    ];
  if (about.kind === 'rejected' || isJoinable(mapOf(about.body))) return [];
  const problem = `the server runs version ${mapOf(about.body).flyball}, so this version (${version}) cannot join it`;
  return [{ where: name, problem, fix: 'restart the server' }];
}

async function findUnreachable(laptop: Laptop): Promise<CheckFinding[]> {
  // With --join, the server connects to the upstreams instead.
  if (!laptop.mayConnect || laptop.join !== undefined) return [];
  const found = [...usedUpstreams(laptop)].map(async ([name, url]) => {
    const code = await reach(url, laptop).catch((error: NodeJS.ErrnoException) => String(error.code));
    const where = `upstream ${name} at ${url.host}`;
    return code === undefined
      ? []
      : [{ where, problem: `the upstream is unreachable (${code})`, fix: fixOf(code) }];
  });
  return (await Promise.all(found)).flat();
}

/**
 * Sends a HEAD request without an API key. Resolves to an error code if the proxy requires authentication, and rejects
 * if there is no response.
 */
async function reach(url: URL, { env, settings }: Laptop): Promise<string | undefined> {
  const egress = { cas: readCertificates(settings.upstreamCa).map(String), proxy: proxyFromEnv(env) };
  const options = { method: 'HEAD', isProxyOnly: true, signal: AbortSignal.timeout(CONNECT_MS) };
  const response = await sendRequest(egress, new URL(url.origin), options);
  response.destroy();
  return response.statusCode === 407 ? 'PROXY_WANTS_PASSWORD' : undefined;
}

function fixOf(code: string): string {
  if (/CERT|SIGNATURE/.test(code))
    return "if the upstream's certificate is signed by a private CA, pass the CA with --upstream-ca FILE";
  if (code.includes('PROXY'))
    return 'check the proxy password in HTTPS_PROXY, or ask the proxy administrator to allow this host';
  return 'check the address, the network, and HTTPS_PROXY and NO_PROXY';
}
