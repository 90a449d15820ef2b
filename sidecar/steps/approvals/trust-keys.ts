// Proves to a running process that a person made a saved approval, and not its agent, which can write the same files.
// Each process signs with a key that exists only in its memory. It trusts only the processes that were running before it
// started, because its agent could have started any later one. See design/adr/0085-signed-approvals.md.

import { createPublicKey, generateKeyPairSync, sign, verify } from 'node:crypto';
import type { Approval } from '../../../core/approvals/approval.ts';
import { parseApprovals } from '../../../core/approvals/parse-approval.ts';
import { attempt } from '../../../core/common/attempt.ts';
import type { Confirmation } from '../../../lib/admin/confirmation.ts';

export class TrustKeys {
  readonly #own: ReturnType<typeof createKeyPair> | undefined;
  readonly #needsCode: boolean;
  readonly #earlier: readonly string[];
  readonly #startedMs: number;

  /** Call it before the agent starts. `earlier` has the `publicKey` of each process that is running at `wallMs`. */
  constructor(confirmation: Confirmation | undefined, earlier: readonly string[], wallMs: number) {
    const kind = confirmation?.kind;
    this.#own = kind === 'code' || kind === 'hash' ? createKeyPair() : undefined;
    this.#needsCode = kind !== 'none';
    this.#earlier = earlier;
    this.#startedMs = wallMs;
  }

  /** The key for later processes to trust. Undefined if this process has no code, because anyone may then approve. */
  get publicKey(): string | undefined {
    return this.#own?.publicKey.export({ format: 'jwk' }).x;
  }

  /** Returns the signature of an approval that a person has confirmed; undefined without a `publicKey`. */
  sign(approval: Approval): string | undefined {
    return this.#own && sign(null, toSigned(approval), this.#own.privateKey).toString('base64url');
  }

  /** Whether this process may apply an approval that was saved after it started. */
  accepts(approval: Approval, signature: unknown): boolean {
    if (!this.#needsCode) return true;
    // An older approval that was missing at the start is a copy of a withdrawn one.
    if (typeof signature !== 'string' || approval.answeredMs < Math.floor(this.#startedMs)) return false;
    return this.#earlier.some((x) =>
      attempt(() => {
        const key = createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x } });
        return verify(null, toSigned(approval), key, Buffer.from(signature, 'base64url'));
      }),
    );
  }
}

function createKeyPair() {
  return generateKeyPairSync('ed25519');
}

/** Covers every field, in the parser's order, except those that change when the approved call is made. */
function toSigned(approval: Approval): Buffer {
  return Buffer.from(JSON.stringify(parseApprovals([{ ...approval, state: 'used', claim: '' }])));
}
