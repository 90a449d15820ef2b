// Selects the headers of a caller's request that an upstream may get. Without a relay, the gateway cannot tell a caller's
// own header from one that an ingress has added, such as the caller's sign-in.
//
// A provider's API is known, so any other header is dropped. A tool server's is not, and a dropped header might have
// restricted the call, as `X-MCP-Readonly` does at GitHub. There, an unknown header passes, or the call is denied.

import { hash } from 'node:crypto';
import type { Denial } from '../../../../core/denial/denial.ts';
import { matchesAny } from '../../../../core/policy/value/glob.ts';
import { malformed } from '../../../call/denials.ts';
import { HOP_BY_HOP_HEADERS } from '../../../identity/header-roles.ts';
import { type Fields, fieldValue, selectFields } from '../../../transport/http1/fields.ts';
import { AGENT_HEADERS } from '../hop.ts';
import { isApiHeader } from './api-headers.ts';
import { isAnonymous, maySelectIdentity } from './identity-headers.ts';
import { isIngressHeader } from './ingress-headers.ts';
import { isAccountHeader, withoutOwnKeys } from './lent-key.ts';

/** Callers choose the names, so only this many are reported. */
const MAX_REPORTED = 64;
const MAX_NAME_LENGTH = 64;

const DIGEST_LENGTH = 16;
/** Each comparison reads all headers, so their number is bounded. Further headers pass only all together. */
const MAX_LISTED = 64;

/** The headers that an agent has sent to its relay. If `areAll`, any other header was added after the relay. */
type AgentHeaders = { readonly names: ReadonlySet<string>; readonly areAll: boolean };

const NO_RELAY: AgentHeaders = { names: new Set(), areAll: false };

export class CallerHeaders {
  readonly #added: readonly string[];
  readonly #excluded: readonly string[];
  readonly #say: (sentence: string) => void;
  readonly #reported = new Set<string>();

  /** `given` are the globs of --forward-headers. */
  constructor(given: readonly string[], say: (sentence: string) => void) {
    const globs = given.map((glob) => glob.toLowerCase());
    this.#added = globs.filter((glob) => !glob.startsWith('!'));
    this.#excluded = globs.flatMap((glob) => (glob.startsWith('!') ? glob.slice(1) : []));
    this.#say = say;
  }

  /** Whether the operator has asked for this header to be forwarded. `name` is in lower case. */
  isAdded(name: string): boolean {
    return matchesAny(this.#added, name) && !matchesAny(this.#excluded, name);
  }

  /** Returns the headers that a provider may get. Hop-by-hop headers stay, because the sidecar reads and removes them. */
  select(fields: Fields): Fields {
    const { names } = agentHeadersOf(fields);
    return this.#selectAndReport(fields, (name) => this.#isAllowed(name) || names.has(name));
  }

  /** Like `select`, for a tool server. Returns a denial if a header can be neither forwarded nor dropped safely. */
  selectForTool(fields: Fields): Fields | Denial {
    const { names, areAll } = agentHeadersOf(fields);
    const isVouched = (name: string): boolean => this.#isAllowed(name) || names.has(name);
    const kept = selectFields(fields, (name) => isVouched(name) || !(areAll || this.#isOfIngress(name)));
    const [doubtful] = selectFields(
      kept,
      (name, value) => !isVouched(name) && maySelectIdentity(name, value),
    );
    return doubtful === undefined ? kept : headerNotAllowed(doubtful);
  }

  /** Returns the selected headers that may travel beside a lent key. */
  besideKey(selected: Fields): Fields {
    return withoutOwnKeys(
      this.#selectAndReport(selected, (name, value) => !isAccountHeader(name, value) || this.isAdded(name)),
    );
  }

  /**
   * Like `besideKey`, for a tool server. Any unknown header might carry a key, or restrict a call that would otherwise run
   * with all rights of the lent one. So it can be neither forwarded nor dropped, and the call is denied.
   */
  besideToolKey(selected: Fields): Fields | Denial {
    const [selecting] = selectFields(selected, (name, value) => {
      if (this.isAdded(name) || name === 'cookie') return false;
      return isAccountHeader(name, value) || !(isKnown(name) || isAnonymous(name, value));
    });
    return selecting === undefined ? this.besideKey(selected) : headerNotAllowed(selecting);
  }

  #isAllowed(name: string): boolean {
    return isKnown(name) || this.isAdded(name);
  }

  #isOfIngress(name: string): boolean {
    return isIngressHeader(name) || matchesAny(this.#excluded, name);
  }

  /** Nobody misses the headers of an ingress, so their removal is not reported. */
  #selectAndReport(fields: Fields, isKept: (name: string, value: string) => boolean): Fields {
    const fresh: string[] = [];
    const kept = selectFields(fields, (name, value) => {
      if (isKept(name, value)) return true;
      const short = name.slice(0, MAX_NAME_LENGTH);
      if (this.#reported.size < MAX_REPORTED && !this.#reported.has(short) && !this.#isOfIngress(name)) {
        this.#reported.add(short);
        fresh.push(short);
      }
      return false;
    });
    if (fresh.length > 0)
      this.#say(
        `warning: removed request headers: ${fresh.join(', ')}; if an upstream needs them, add them to --forward-headers`,
      );
    return kept;
  }
}

function headerNotAllowed(given: string): Denial {
  const name = given.toLowerCase().slice(0, MAX_NAME_LENGTH);
  return malformed(
    `The header ${name} may carry a credential or select an account: remove it, or have it added to the gateway's --forward-headers.`,
  );
}

function agentHeadersOf(fields: Fields): AgentHeaders {
  const list = fieldValue(fields, AGENT_HEADERS);
  if (list === undefined) return NO_RELAY;
  const missing = new Set(list.split(',', MAX_LISTED).filter(Boolean));
  const unusual = unusualNamesOf(fields);
  const hasAll = missing.delete(digestOfAll(fields));
  const compared = unusual.filter((name) => !hasAll || isIngressHeader(name)).slice(0, 2 * MAX_LISTED);
  const names = new Set([
    ...(hasAll ? unusual.filter((name) => !isIngressHeader(name)) : []),
    ...compared.filter((name) => missing.delete(digestOf(name, fields))),
  ]);
  return { names, areAll: missing.size === 0 };
}

function unusualNamesOf(fields: Fields): string[] {
  const names = new Set(fields.filter((_, at) => at % 2 === 0).map((name) => name.toLowerCase()));
  return [...names].filter((name) => !isKnown(name));
}

/** Returns the value of AGENT_HEADERS for the request that an agent has sent to its relay. */
export function listAgentHeaders(fields: Fields): string {
  const unusual = unusualNamesOf(fields);
  if (unusual.length <= MAX_LISTED) return unusual.map((name) => digestOf(name, fields)).join(',');
  const single = unusual.filter(isIngressHeader).slice(0, MAX_LISTED - 1);
  return [digestOfAll(fields), ...single.map((name) => digestOf(name, fields))].join(',');
}

function isKnown(name: string): boolean {
  return isApiHeader(name) || HOP_BY_HOP_HEADERS.includes(name);
}

/** It covers the value, so that a caller cannot ask for a header that an ingress adds or changes. */
function digestOf(name: string, fields: Fields): string {
  return toDigest(`${name}:${fieldValue(fields, name)}`);
}

/** Covers every unknown header, except those that proxies are known to add. */
function digestOfAll(fields: Fields): string {
  const own = selectFields(fields, (name) => !isKnown(name) && !isIngressHeader(name));
  const lines = own.flatMap((text, at) => (at % 2 === 0 ? `${text.toLowerCase()}:${own[at + 1]}\n` : []));
  return toDigest(lines.sort().join(''));
}

function toDigest(text: string): string {
  return hash('sha256', text, 'base64url').slice(0, DIGEST_LENGTH);
}
