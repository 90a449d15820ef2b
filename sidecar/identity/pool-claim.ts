// The claim of a pod that started in a warm pool. Such a pod learns its agent name and its labels only when it is
// claimed. The claim becomes ready before the pod is updated, so the pod's first call can arrive ahead of them.

import type { AgentNames } from '../../core/call/agent-names.ts';

/** How long a call in an unclaimed pod waits for a claim. It then runs under the name and labels of the pool. */
export const CLAIM_WAIT_MS = 3_000;

/** Tracks whether the pod has been claimed, and holds its calls until then. */
export class PoolClaim {
  /** The names that the claim gave the agent. Undefined until then, and under a control plane that sends none. */
  names: AgentNames | undefined;
  #isPending = true;
  readonly #held = new Set<() => void>();

  /** True until the pod has left its pool. */
  get isPending(): boolean {
    return this.#isPending;
  }

  /** Calls `proceed` once: when the pod is claimed, or after CLAIM_WAIT_MS. Call it only while the claim is pending. */
  hold(proceed: () => void): void {
    const release = (): void => {
      clearTimeout(timer);
      this.#held.delete(release);
      proceed();
    };
    const timer = setTimeout(release, CLAIM_WAIT_MS);
    this.#held.add(release);
  }

  /** Releases the held calls. Call it once the policies for the claimed pod's labels are active. */
  complete(): void {
    this.#isPending = false;
    for (const release of this.#held) release();
  }
}
