// The certificates of this replica. The CAs are in a Secret that all replicas share; the replica's own certificate is
// only in memory.
//
// A new CA is trusted for a while before it signs anything, and stays trusted until it expires. So a rotation breaks no
// connection.

import { DAY_MS } from '../../../core/common/time-units.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { CertificateSources } from '../../certificate-metrics.ts';
import type { ApiClient } from '../api/api-client.ts';
import { type Files, keepSecret, type Renewal } from '../api/shared-secret.ts';
import {
  type CertificateSubject,
  createAuthority,
  isDue,
  isKeyPair,
  isSigned,
  issue,
  type KeyPair,
  termOf,
} from './certificate-authority.ts';

const AUTHORITY_LASTS_MS = 365 * DAY_MS;
const OWN_LASTS_MS = 7 * DAY_MS;

/** The time for a new CA to reach every client. Kubelet delivers it to pods within minutes. */
const SPREAD_MS = 3_600_000;

export type CertificatesOptions = {
  readonly client: Pick<ApiClient, 'send'>;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly namespace: string;
  /** Names and addresses by which others reach this replica. */
  readonly names: readonly string[];
};

export class Certificates {
  readonly #options: CertificatesOptions;
  /** The CAs, oldest first. */
  #authorities: readonly KeyPair[] = [];
  #own: (KeyPair & { readonly signer: string }) | undefined;

  private constructor(options: CertificatesOptions) {
    this.#options = options;
  }

  /**
   * Loads or creates the CAs, and resolves once this replica has a certificate.
   *
   * @throws If an API request fails.
   */
  static async open(options: CertificatesOptions): Promise<Certificates> {
    const certificates = new Certificates(options);
    await certificates.renew();
    return certificates;
  }

  /** The newest certificate of this replica. */
  get own(): KeyPair {
    if (this.#own === undefined) throw new Error('no certificate has been issued yet');
    return this.#own;
  }

  /** The CA bundle that clients should trust, in PEM. */
  get trusted(): string {
    return this.#authorities.map(({ cert }) => cert).join('\n');
  }

  /** The certificates to export expiry metrics for. */
  get sources(): CertificateSources {
    return { server: () => this.own.cert, ca: () => this.trusted };
  }

  /** Secrets that only the replicas know (the CA keys), oldest first. */
  get secrets(): readonly string[] {
    return this.#authorities.map(({ key }) => key);
  }

  /**
   * Renews certificates that are due, and loads the CAs of other replicas. Call it at least every minute.
   *
   * @throws If an API request fails.
   */
  async renew(): Promise<Renewal> {
    const { client, namespace, clock, names } = this.#options;
    const wallMs = clock.wallMs();
    let isRestored = false;
    const files = await keepSecret({ client, namespace, name: AUTHORITY_SECRET }, async (found) => {
      const kept = readAuthorities(found);
      const isLost = (known: KeyPair): boolean =>
        termOf(known).untilMs > wallMs && !kept.some(({ cert }) => cert === known.cert);
      isRestored = this.#authorities.some(isLost);
      return toFiles(await this.#revise(kept, wallMs));
    });
    this.#authorities = readAuthorities(files);
    const signer = signerOf(this.#authorities, wallMs);
    if (this.#own?.signer === signer.cert && !isDue(this.#own, wallMs)) return { isRestored };
    const own = await issue(signer, { names, lastsMs: OWN_LASTS_MS }, wallMs);
    this.#own = { ...own, signer: signer.cert };
    return { isRestored };
  }

  /** Returns `present` while it is valid and trusted, or else a new certificate for another server of Flyball. */
  async keep(present: KeyPair, subject: CertificateSubject): Promise<KeyPair> {
    const wallMs = this.#options.clock.wallMs();
    const isValid =
      isKeyPair(present) &&
      !isDue(present, wallMs) &&
      this.#authorities.some((each) => isSigned(present, each));
    return isValid ? present : issue(signerOf(this.#authorities, wallMs), subject, wallMs);
  }

  /**
   * Returns all valid CAs. If a known CA was removed from the Secret or damaged, it is restored, because clients still
   * trust it.
   */
  async #revise(kept: readonly KeyPair[], wallMs: number): Promise<readonly KeyPair[]> {
    const known = new Map([...kept, ...this.#authorities].map((pair) => [pair.cert, pair]));
    const unexpired = [...known.values()].filter((pair) => termOf(pair).untilMs > wallMs).sort(byAge);
    const newest = unexpired.at(-1);
    return newest !== undefined && !isDue(newest, wallMs)
      ? unexpired
      : [...unexpired, await createAuthority(AUTHORITY_LASTS_MS, wallMs)];
  }
}

/** The Secret that holds the CAs. */
export const AUTHORITY_SECRET = 'flyball-authority';

/** Converts the CAs to Secret entries: one for all certificates, and one for all keys. */
function toFiles(authorities: readonly KeyPair[]): Files {
  const join = (field: keyof KeyPair): string => authorities.map((each) => `${each[field]}\n`).join('');
  return { 'ca.crt': join('cert'), 'ca.key': join('key') };
}

const PEM = /-----BEGIN [^-]+-----[^-]+-----END [^-]+-----/g;

/** Parses the CAs, and skips damaged ones. */
function readAuthorities(files: Files): readonly KeyPair[] {
  const keys = files['ca.key']?.match(PEM) ?? [];
  const certs = files['ca.crt']?.match(PEM) ?? [];
  return certs.map((cert, at) => ({ cert, key: keys[at] ?? '' })).filter(isKeyPair);
}

/**
 * Returns the CA to sign with. That is the newest CA that has reached every client, or the oldest CA if none has yet.
 */
function signerOf(authorities: readonly KeyPair[], wallMs: number): KeyPair {
  const signer = authorities.findLast((pair) => termOf(pair).madeMs + SPREAD_MS < wallMs) ?? authorities[0];
  if (signer === undefined) throw new Error('CA certificate not found');
  return signer;
}

function byAge(a: KeyPair, b: KeyPair): number {
  return termOf(a).madeMs - termOf(b).madeMs;
}
