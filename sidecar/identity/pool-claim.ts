// The claim of a pod that started in a warm pool. Such a pod learns its agent name and its labels only when it is
// claimed. The claim becomes ready before the pod is updated, so the pod's first call can arrive ahead of them.

import type { AgentNames } from '../../core/call/agent-names.ts';

export class PoolClaim {
  /** The names that the claim gave the agent. Undefined until then, and under a control plane that sends none. */
  names: AgentNames | undefined;
  readonly #completion = Promise.withResolvers<void>();

  /** Resolves once the pod has left its pool, and the policies for its new labels are active. */
  get completed(): Promise<void> {
    return this.#completion.promise;
  }

  complete(): void {
    this.#completion.resolve();
  }
}
