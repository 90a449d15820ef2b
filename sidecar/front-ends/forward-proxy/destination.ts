// Parses where a request to the forward proxy goes, and who sends it.

import { RUN_ID } from '../../../lib/agent-env/base-urls.ts';
import { NAME } from '../../../lib/runtime/name-parsers.ts';

/** A host and a port, in one spelling: the one that is connected to, and that policies match. */
export type ProxyDestination = {
  /** In lower case, without a final dot or brackets. An IPv4 address is dotted and decimal. */
  readonly host: string;
  readonly port: number;
  /** Has no path. For a tunnel its scheme is http, whatever is sent through it. */
  readonly url: URL;
};

/** The agent and run in the proxy's URL: `http://AGENT:RUN@127.0.0.1:15580`. */
export type ProxyCaller = { readonly agent?: string | undefined; readonly run?: string | undefined };

const AUTHORITY = /^(?:[\w.-]{1,254}|\[[\da-f:.]{2,45}\])(?::\d{1,5})?$/i;
const ABSOLUTE = /^(https?):\/\/([^/?#]*)([/?][^#]*)?$/i;

/** Parses the target of a CONNECT. Undefined unless it is HOST:PORT. */
export function parseTunnelTarget(target: string): ProxyDestination | undefined {
  return /:\d+$/.test(target) ? toDestination('http', target) : undefined;
}

/** Undefined unless the target is an http or https URL without user and fragment. The path stays as it was sent. */
export function parseAbsoluteTarget(
  target: string,
): { readonly destination: ProxyDestination; readonly pathAndQuery: string } | undefined {
  const [, scheme, authority = '', rest = ''] = ABSOLUTE.exec(target) ?? [];
  const destination = scheme === undefined ? undefined : toDestination(scheme, authority);
  return destination && { destination, pathAndQuery: rest.startsWith('/') ? rest : `/${rest}` };
}

function toDestination(scheme: string, authority: string): ProxyDestination | undefined {
  const url = AUTHORITY.test(authority) ? URL.parse(`${scheme}://${authority}`) : null;
  if (url === null || url.port === '0' || /^\.|\.\./.test(url.hostname)) return undefined;
  return { host: hostOf(url), port: portOf(url), url };
}

export function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|[\].]$/g, '');
}

export function portOf({ port, protocol }: URL): number {
  if (port !== '') return Number(port);
  return protocol === 'https:' ? 443 : 80;
}

/** Parses a Proxy-Authorization header. It names the caller and proves nothing. Undefined if it is invalid. */
export function parseCaller(authorization: string | undefined): ProxyCaller | undefined {
  if (authorization === undefined) return {};
  const encoded = /^basic +(\S+)$/i.exec(authorization)?.[1] ?? '';
  const [agent = '', ...rest] = Buffer.from(encoded, 'base64').toString('latin1').split(':');
  const run = rest.join(':') || undefined;
  return NAME.test(agent) && (run === undefined || RUN_ID.test(run)) ? { agent, run } : undefined;
}
