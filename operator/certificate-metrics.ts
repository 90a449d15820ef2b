// Exports the expiry of the certificates that a replica uses.

import { X509Certificate } from 'node:crypto';
import { attempt } from '../core/common/attempt.ts';
import type { CONTROL_METRICS, ControlMetrics } from './metrics.ts';
import type { EtcdAddress } from './store/etcd-client.ts';

type CertificateName = (typeof CONTROL_METRICS.certificateRemaining.labels.certificate)[number];

/**
 * Functions that return the current certificates in PEM. If a function throws or returns undefined, its metric series
 * is not exported.
 */
export type CertificateSources = {
  readonly [Name in CertificateName]?: () => string | Buffer | undefined;
};

type Validity = { readonly fromMs: number; readonly untilMs: number };

const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** The certificates that a replica uses to connect to etcd. `own` is set for the chart's bundled etcd. */
export function toEtcdSources(
  { readTls }: EtcdAddress,
  own: { readonly membersCert: string | undefined } | undefined,
): CertificateSources {
  return {
    'etcd-client': () => readTls?.().own?.cert,
    'etcd-server': () => own?.membersCert,
    'etcd-ca': () => readTls?.().ca,
  };
}

/** Registers the gauges. The sources are read at every scrape. */
export function observeCertificates(
  metrics: Pick<ControlMetrics, 'certificateRemaining' | 'certificateLifetime'>,
  sources: CertificateSources,
  wallMs: () => number,
): void {
  const readAll = (): readonly (readonly [CertificateName, Validity])[] =>
    // Object.keys widens the keys to strings.
    (Object.keys(sources) as CertificateName[]).flatMap((name) => {
      const validity = attempt(() => validityOf(name, String(sources[name]?.() ?? '')));
      return validity === undefined ? [] : [[name, validity]];
    });
  metrics.certificateRemaining.observe((set) => {
    for (const [certificate, { untilMs }] of readAll())
      set({ certificate }, Math.floor((untilMs - wallMs()) / 1_000));
  });
  metrics.certificateLifetime.observe((set) => {
    for (const [certificate, { fromMs, untilMs }] of readAll())
      set({ certificate }, (untilMs - fromMs) / 1_000);
  });
}

/**
 * Returns the validity period of a PEM file. For a chain, the earliest expiry counts. For a CA bundle, the latest
 * counts, because the bundle keeps the old CA during a rotation.
 */
function validityOf(name: CertificateName, pem: string): Validity | undefined {
  const all = (pem.match(PEM) ?? [])
    .map((text) => new X509Certificate(text))
    .map(({ validFrom, validTo }) => ({ fromMs: Date.parse(validFrom), untilMs: Date.parse(validTo) }))
    .sort((a, b) => a.untilMs - b.untilMs);
  return name.endsWith('ca') ? all.at(-1) : all[0];
}
