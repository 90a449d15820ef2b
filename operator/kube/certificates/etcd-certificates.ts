// Certificates for the chart's etcd. They come from a separate CA, which only the etcd members and the operators know.
// That CA is valid for ten years, because etcd reloads a renewed certificate but not a new CA.

import { DAY_MS } from '../../../core/common/time-units.ts';
import type { TlsFiles } from '../../../lib/runtime/grpc-tls.ts';
import { type Files, keepSecret, type Renewal, type SecretPlace } from '../api/shared-secret.ts';
import { createAuthority, isDue, isKeyPair, isSigned, issue, type KeyPair } from './certificate-authority.ts';

const AUTHORITY_LASTS_MS = 3_650 * DAY_MS;
const LASTS_MS = 90 * DAY_MS;

export class EtcdCertificates {
  readonly #place: SecretPlace;
  #authority: KeyPair | undefined;
  #own: KeyPair | undefined;
  #membersCert: string | undefined;

  /**
   * `name` names both the etcd members' Service and the Secret that they mount. The Secret has ca.crt, tls.crt and
   * tls.key.
   */
  constructor(place: SecretPlace) {
    this.#place = place;
  }

  /** The operator's client certificate for etcd, and the CA. */
  get files(): TlsFiles {
    if (this.#own === undefined || this.#authority === undefined)
      throw new Error('no etcd certificates have been issued yet');
    const { cert, key } = this.#own;
    return { ca: Buffer.from(this.#authority.cert), own: { cert: Buffer.from(cert), key: Buffer.from(key) } };
  }

  /** The certificate of etcd's members as of the last `renew`, in PEM. */
  get membersCert(): string | undefined {
    return this.#membersCert;
  }

  /**
   * Creates missing certificates and renews those that are due.
   *
   * @throws If an API request fails.
   */
  async renew(wallMs: number): Promise<Renewal> {
    let isRestored = false;
    const kept = await keepSecret(this.#place, (files) => {
      isRestored = this.#authority !== undefined && readPair(files, 'ca') === undefined;
      return this.#revise(files, wallMs);
    });
    const authority = readPair(kept, 'ca');
    if (authority === undefined)
      throw new Error('the newly written certificate and key are not a valid key pair');
    if (this.#own === undefined || isDue(this.#own, wallMs) || !isSigned(this.#own, authority))
      this.#own = await issue(authority, { names: ['flyball-operator'], lastsMs: LASTS_MS }, wallMs);
    this.#authority = authority;
    this.#membersCert = kept['tls.crt'];
    return { isRestored };
  }

  /** Restores a CA that was removed or damaged, because the running members trust no other. */
  async #revise(files: Files, wallMs: number): Promise<Files> {
    const authority =
      readPair(files, 'ca') ?? this.#authority ?? (await createAuthority(AUTHORITY_LASTS_MS, wallMs));
    const kept = readPair(files, 'tls');
    const isValid = kept !== undefined && !isDue(kept, wallMs) && isSigned(kept, authority);
    const members = isValid
      ? kept
      : await issue(authority, { names: this.#names, lastsMs: LASTS_MS }, wallMs);
    return { ...toFiles(authority, 'ca'), ...toFiles(members, 'tls') };
  }

  get #names(): readonly string[] {
    const domain = `${this.#place.name}.${this.#place.namespace}.svc`;
    return [domain, `*.${domain}`, `*.${domain}.cluster.local`, 'localhost', '127.0.0.1'];
  }
}

function toFiles({ cert, key }: KeyPair, name: string): Files {
  return { [`${name}.crt`]: cert, [`${name}.key`]: key };
}

/** Returns the key pair, or undefined if it is missing or corrupt. */
function readPair(files: Files, name: string): KeyPair | undefined {
  const pair = { cert: files[`${name}.crt`] ?? '', key: files[`${name}.key`] ?? '' };
  return isKeyPair(pair) ? pair : undefined;
}
