// Limits how much data admin requests store in the cluster's own etcd, per user and in total.

const WINDOW_MS = 60_000;
const MAX_BYTES = 32 * 2 ** 20;
const MAX_BYTES_OF_USER = 4 * 2 ** 20;

/** The minimum size charged per request. This also bounds the number of requests. */
export const REQUEST_BYTES = 32 * 1_024;

/** The per-replica quota, which resets every minute. */
export class RequestAllowance {
  readonly #used = new Map<string, number>();
  #sum = 0;
  #deniedSum = 0;
  #endMs = Number.NEGATIVE_INFINITY;

  hasRoom(username: string, nowMs: number): boolean {
    if (nowMs >= this.#endMs) {
      this.#used.clear();
      this.#sum = 0;
      this.#deniedSum = 0;
      this.#endMs = nowMs + WINDOW_MS;
    }
    return this.#sum < MAX_BYTES && (this.#used.get(toKey(username)) ?? 0) < MAX_BYTES_OF_USER;
  }

  charge(username: string, bytes: number): void {
    this.#chargeUser(username, bytes);
    this.#sum += bytes;
  }

  /**
   * Charges a request that may not run. Such requests have their own total, so that users without permissions cannot
   * use up the quota of the others. Returns false if that total is used up, in which case the request must not be kept.
   */
  chargeDenied(username: string): boolean {
    this.#chargeUser(username, REQUEST_BYTES);
    if (this.#deniedSum >= MAX_BYTES) return false;
    this.#deniedSum += REQUEST_BYTES;
    return true;
  }

  #chargeUser(username: string, bytes: number): void {
    const key = toKey(username);
    this.#used.set(key, (this.#used.get(key) ?? 0) + bytes);
  }
}

/**
 * Returns the quota key of a user. All service accounts of a namespace share one key, because the namespace's admin can
 * create any number of them.
 */
function toKey(username: string): string {
  return /^system:serviceaccount:[^:]+/.exec(username)?.[0] ?? username;
}
