// The webhook that injects sidecars into new pods.

import { listOf, mapOf } from '../../../core/common/plain-value.ts';
import type { LabelSet } from '../../../core/policy/value/selector.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { type Injection, injectSidecar } from '../../inject/injection.ts';
import type { InjectionSettings } from '../../inject/injection-settings.ts';
import type { NamespaceBounds } from '../../inject/namespace-bounds.ts';
import type { Pod } from '../../inject/pod.ts';
import type { UidRange } from '../../inject/sidecar-uid.ts';
import type { EventObject, Events } from '../api/events.ts';
import type { Resource } from '../api/resource.ts';
import type { TrustBundles } from '../certificates/trust-bundles.ts';
import { injectFenced } from '../fence/fenced-injection.ts';
import type { OperatorMetrics } from '../metrics.ts';
import { readAgentPod } from '../pods/agent-pod.ts';
import type { AdmissionRequest, AdmissionResult } from './admission-server.ts';

export type PodAdmissionOptions = {
  readonly settings: InjectionSettings;
  /** The fenced namespaces. */
  readonly fences?: Pick<ReadonlySet<string>, 'has'>;
  readonly bundles: Pick<TrustBundles, 'ensure'>;
  readonly events: Pick<Events, 'record'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Pick<OperatorMetrics, 'injections'>;
  /** Returns the cached resource constraints of a namespace. */
  boundsOf?(namespace: string): NamespaceBounds;
  /** Returns the cached UID range that OpenShift assigned to a namespace. */
  uidRangeOf?(namespace: string): UidRange | undefined;
  /** The labels of a namespace. */
  labelsOf(namespace: string): Promise<LabelSet>;
};

/** Handles admission requests for pods. */
export class PodAdmission {
  readonly #options: PodAdmissionOptions;

  constructor(options: PodAdmissionOptions) {
    this.#options = options;
  }

  async admit({ object, namespace = '', dryRun }: AdmissionRequest): Promise<AdmissionResult> {
    const { settings, bundles, clock, log, metrics, labelsOf } = this.#options;
    const place = { namespace, namespaceLabels: await labelsOf(namespace) };
    const bounds = this.#options.boundsOf?.(namespace);
    const uidRange = this.#options.uidRangeOf?.(namespace);
    const inject = this.#options.fences?.has(namespace) ? injectFenced : injectSidecar;
    const injection = inject(object as unknown as Pod, { ...place, bounds, uidRange }, settings);
    if (dryRun !== true) {
      // Do not wait for the CA bundle. The sidecar can wait for it, whereas a webhook timeout would fail the pod.
      if (injection.kind === 'injected')
        void bundles.ensure(namespace, clock.nowMs()).catch((error: unknown) =>
          log.warn('failed to provide the CA bundle for the sidecars in a namespace', {
            name: namespace,
            error,
          }),
        );
      this.#report(injection, namespace, object);
      // Count each pod once. The API server calls the webhook again if another webhook changed the pod after injection.
      if (!readAgentPod(object).isInjected) metrics.injections.at({ outcome: injection.kind }).add(1);
    }
    return toAdmission(injection);
  }

  /**
   * Records warnings as events on the pod's owner. Most pods are created by controllers, which do not show warnings.
   */
  #report(injection: Injection, namespace: string, { metadata }: Resource): void {
    const { events, log } = this.#options;
    const { name, generateName, ownerReferences } = mapOf(metadata);
    const problems = injection.kind === 'refused' ? [injection.problem] : injection.warnings;
    log.debug('reviewed a pod for injection', {
      name: `${namespace}/${name ?? generateName}`,
      status: injection.kind,
      reason: injection.kind === 'skipped' ? injection.reason : problems.join('; '),
    });
    const owner = listOf(ownerReferences)
      .map(mapOf)
      .find(({ controller }) => controller === true);
    if (owner === undefined || problems.length === 0) return;
    const { apiVersion, kind, name: ownerName, uid } = owner as Readonly<Record<string, string>>;
    // The cast is safe: the API server validates owner references.
    const about = { apiVersion, kind, namespace, name: ownerName, uid } as EventObject;
    const reason = REASONS[injection.kind];
    for (const message of problems) events.record(about, { type: 'Warning', reason, message });
  }
}

const REASONS: Readonly<Record<Injection['kind'], string>> = {
  injected: 'PartlyGoverned',
  skipped: 'NotInjected',
  refused: 'InjectionRefused',
};

function toAdmission(injection: Injection): AdmissionResult {
  switch (injection.kind) {
    case 'injected':
      return { patch: injection.patch, warnings: injection.warnings };
    case 'skipped':
      return { warnings: injection.warnings };
    case 'refused':
      return { problem: injection.problem };
  }
}
