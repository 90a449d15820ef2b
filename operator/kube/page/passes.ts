// Encrypts the contents of links and cookies ("passes") with AES-256-GCM. Every replica can decrypt a pass, but no
// client can read or modify it.
//
// The key is derived from two inputs: a secret shared by the replicas, and a salt in the store. So a copy of the store
// is not enough to decrypt a pass, and a new salt revokes all passes.

import { createCipheriv, createDecipheriv, hkdfSync, randomBytes, randomUUID } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { KEY_PREFIX, type Store, type StoreChange } from '../../store/store.ts';
import { ResponseCache } from '../api/response-cache.ts';
import type { ClusterUser } from './cluster-user.ts';
import type { RightsScope } from './user-rights.ts';

/** The contents of a link or cookie. `untilMs` is the wall-clock expiry time. */
export type Pass = { readonly untilMs: number } & (
  | { readonly kind: 'link'; readonly name: string; readonly maker: ClusterUser; readonly scope: RightsScope }
  | { readonly kind: 'token'; readonly token: string }
);

export type PassesOptions = {
  readonly store: Pick<Store, 'read' | 'write'>;
  readonly clock: Clock;
  /** Secrets that only the replicas know, oldest first. */
  secrets(): readonly string[];
};

/** Distinguishes a pass from a Kubernetes token. */
export const PASS_PREFIX = 'fb1_';

/** Browsers limit cookies to 4,096 bytes, including the name. */
const MAX_LENGTH = 4_000;

const SALT_KEY = `${KEY_PREFIX}v1/page/salt`;
const SALT_REMEMBERED_MS = 2_000;

const CIPHER = 'aes-256-gcm';
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

/**
 * Encrypts, decrypts and revokes passes.
 *
 * @throws Problem (UNAVAILABLE) from any method, while the store is unavailable.
 */
export class Passes {
  readonly #options: PassesOptions;
  readonly #keys = new ResponseCache<readonly Buffer[]>(SALT_REMEMBERED_MS, 1);

  constructor(options: PassesOptions) {
    this.#options = options;
  }

  /**
   * Encrypts a pass.
   *
   * @throws Problem (TOO_LARGE) if it does not fit in a cookie.
   */
  async seal(pass: Pass): Promise<string> {
    // Bypass the cache: another replica may have just changed the salt.
    const key = (await this.#readKeys()).at(-1);
    if (key === undefined) throw new Error('no encryption key is available');
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, key, nonce);
    const body = [cipher.update(deflateRawSync(JSON.stringify(pass))), cipher.final()];
    const text = PASS_PREFIX + Buffer.concat([nonce, cipher.getAuthTag(), ...body]).toString('base64url');
    if (text.length <= MAX_LENGTH) return text;
    throw new Problem('TOO_LARGE', 'This identity is too large for a cookie: use one with fewer groups.');
  }

  /**
   * Decrypts a pass.
   *
   * @throws Problem (UNAUTHENTICATED) if it was modified, revoked or has expired.
   */
  async open(text: string): Promise<Pass> {
    const { clock } = this.#options;
    const sealed = Buffer.from(text.slice(PASS_PREFIX.length), 'base64url');
    const keys = await this.#keys.get('', clock.nowMs(), () => this.#readKeys());
    // Base64 decoding ignores invalid and trailing characters, so compare the re-encoded text.
    const isWhole = text === PASS_PREFIX + sealed.toString('base64url');
    const [pass] = isWhole ? keys.flatMap((key) => unseal(sealed, key) ?? []) : [];
    if (pass !== undefined && clock.wallMs() < pass.untilMs) return pass;
    const what = pass === undefined ? 'is incomplete or was revoked' : 'has expired';
    throw new Problem(
      'UNAUTHENTICATED',
      `This link or sign-in ${what}. Sign in again, or ask for a new link: kubectl flyball page.`,
    );
  }

  /** Revokes every existing pass: immediately on this replica, and within two seconds on the others. */
  async revokeAll(): Promise<void> {
    await this.#options.store.write([], [toNewSalt()]).catch(fail);
    this.#keys.clear();
  }

  async #readKeys(): Promise<readonly Buffer[]> {
    const salt = await this.#readSalt().catch(fail);
    return this.#options.secrets().map((each) => Buffer.from(hkdfSync('sha256', each, salt, 'page', 32)));
  }

  /** A missing salt is created at random, because a fixed default would undo revocations when the store loses its data. */
  async #readSalt(): Promise<string> {
    const { store } = this.#options;
    const [entry] = (await store.read(SALT_KEY)).entries;
    if (entry !== undefined) return entry.value;
    await store.write([{ kind: 'absent', key: SALT_KEY }], [toNewSalt()]);
    return this.#readSalt();
  }
}

/** Returns the change that revokes every existing pass. */
export function toNewSalt(): StoreChange {
  return { kind: 'put', key: SALT_KEY, value: randomUUID() };
}

function fail(error: unknown): never {
  throw new Problem(
    'UNAVAILABLE',
    'Failed to check for revoked links, because etcd is unavailable. Try again.',
    error,
  );
}

function unseal(sealed: Buffer, key: Buffer): Pass | undefined {
  try {
    const cipher = createDecipheriv(CIPHER, key, sealed.subarray(0, NONCE_BYTES), {
      authTagLength: TAG_BYTES,
    });
    cipher.setAuthTag(sealed.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES));
    const body = Buffer.concat([cipher.update(sealed.subarray(NONCE_BYTES + TAG_BYTES)), cipher.final()]);
    // The cast is safe: only `seal` can encrypt with this key.
    return JSON.parse(inflateRawSync(body).toString()) as Pass;
  } catch {
    return undefined;
  }
}
