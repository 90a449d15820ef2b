// A viewer's permissions, selected namespace and time. Each view is built from one such context, and shows nothing
// outside it.

/** Some namespaces, or `all`, which includes cluster-wide policies and stops. */
export type NamespaceScope = 'all' | ReadonlySet<string>;

/** A moment in the viewer's time zone. */
export type ZonedMoment = { readonly wallMs: number; readonly timeZone: string };

export type ViewerContext = ZonedMoment & {
  readonly reads: NamespaceScope;
  readonly acts: NamespaceScope;
  /** The namespaces to show: either all of `reads`, or the one that the viewer has selected. */
  readonly shown: NamespaceScope;
  /** A short, collision-resistant id for a string, safe to use in a path. */
  toId(text: string): string;
};

/** Whether the set includes a namespace. `namespace` is undefined for cluster-wide data. */
export function reaches(reach: NamespaceScope, namespace: string | undefined): boolean {
  return reach === 'all' || (namespace !== undefined && reach.has(namespace));
}

/**
 * Whether data of this namespace is shown. Cluster-wide data is shown to any viewer who may read it, regardless of the
 * selected namespace.
 */
export function sees(
  { reads, shown }: Pick<ViewerContext, 'reads' | 'shown'>,
  namespace: string | undefined,
): boolean {
  return namespace === undefined ? reads === 'all' : reaches(shown, namespace);
}

/** The namespace in a `policyLabel`; undefined for a cluster policy. */
export function namespaceOfPolicy(label: string): string | undefined {
  return label.slice(0, Math.max(0, label.indexOf('/'))) || undefined;
}

/** A map key for a name in a namespace. */
export function toNameKey(namespace: string, name: string): string {
  return `${namespace}\n${name}`;
}

/** Whether a Date can hold this time. */
export function isTime(wallMs: number): boolean {
  return Math.abs(wallMs) <= 8.64e15;
}

/** Formats a time as ISO 8601. Returns null for "never". */
export function toIso(wallMs: number): string | null {
  return isTime(wallMs) ? toTime(wallMs) : null;
}

/** ISO 8601, in UTC. */
export function toTime(wallMs: number): string {
  return Temporal.Instant.fromEpochMilliseconds(Math.floor(wallMs)).toString({ fractionalSecondDigits: 3 });
}
