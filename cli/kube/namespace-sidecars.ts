// Polls the sidecars of one namespace. It needs only permission to list that namespace's pods and to forward their
// ports.

import { mergePlanRows, toPlansField } from '../../core/subscriptions/plan-rows.ts';
import { CALL_PORT } from '../../lib/agent-env/ports.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { byWorkload, enforcingPods } from '../doctor/components.ts';
import type { PodResource } from '../doctor/resources.ts';
import { fetchViews } from '../machine/live-view.ts';
import { machineAt } from '../machine/machine.ts';
import { mergeViews } from '../machine/merge-views.ts';
import type { Kubectl } from './kubectl.ts';
import type { NamespaceView } from './namespace-view.ts';
import { PortForward } from './port-forward.ts';

/** The maximum number of sidecars to poll. Each needs its own kubectl process. */
const MAX_SIDECARS = 20;

/** How often to look for new pods. */
const SEARCH_MS = 10_000;

export class NamespaceSidecars {
  readonly #kubectl: Kubectl;
  readonly #namespace: string;
  /** The connected sidecars, by pod name. */
  readonly #reached = new Map<string, PortForward>();
  #running = 0;
  #searchedMs: number | undefined;

  constructor(kubectl: Kubectl, namespace: string) {
    this.#kubectl = kubectl;
    this.#namespace = namespace;
  }

  /**
   * Returns the merged view, or undefined if no sidecar responds.
   *
   * @throws Problem on the first call, if there is no sidecar or none can be reached.
   */
  async poll(): Promise<NamespaceView | undefined> {
    if (this.#searchedMs === undefined) await this.#search();
    // After the first search, errors are ignored and a later poll retries.
    else if (performance.now() - this.#searchedMs > SEARCH_MS) await this.#search().catch(() => undefined);
    const origins = [...this.#reached.values()].map((forward) => forward.addressOf(CALL_PORT));
    const views = (await fetchViews(machineAt(...origins))).map(({ view }) => view);
    const sidecars = { running: this.#running, read: views.length };
    const plans = mergePlanRows(
      views.flatMap((view) => view.plans ?? []),
      Date.now(),
    );
    return views.length === 0
      ? undefined
      : { ...mergeViews(views), ...toPlansField(plans), namespace: this.#namespace, sidecars };
  }

  close(): void {
    for (const forward of this.#reached.values()) forward.close();
  }

  async #search(): Promise<void> {
    this.#searchedMs = performance.now();
    const namespace = this.#namespace;
    const names = toRunning(await this.#kubectl.listIn<PodResource>(namespace, 'pods'));
    this.#running = names.length;
    for (const [name, forward] of this.#reached) {
      if (forward.isOpen && names.includes(name)) continue;
      forward.close();
      this.#reached.delete(name);
    }
    if (names.length === 0)
      throw new Problem('NOT_FOUND', `no pod in the namespace "${namespace}" has a running sidecar`);
    const others = names
      .filter((name) => !this.#reached.has(name))
      .slice(0, MAX_SIDECARS - this.#reached.size);
    const opened = await Promise.allSettled(
      others.map(async (name) => {
        const forward = await PortForward.open(this.#kubectl, { namespace, name, ports: [CALL_PORT] });
        this.#reached.set(name, forward);
      }),
    );
    const failed = opened.find((each) => each.status === 'rejected');
    if (this.#reached.size === 0 && failed !== undefined) throw failed.reason;
  }
}

/**
 * Returns the names of the pods that have a running sidecar. Workloads are interleaved: the first pod of each workload
 * comes first, then the second pod of each, and so on.
 */
function toRunning(pods: readonly PodResource[]): readonly string[] {
  const running = enforcingPods({ pods }).filter(({ status }) => status?.state?.running !== undefined);
  return byWorkload(running.map(({ pod }) => pod))
    .flatMap((group) => group.pods.map(({ metadata: { name } }, at) => ({ name, at })))
    .sort((a, b) => a.at - b.at)
    .map(({ name }) => name);
}
