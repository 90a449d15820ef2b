// Who looks at which namespaces, and when. Every view is made through one sight, and holds nothing from outside it.

/** Some namespaces, or all with what belongs to none: the policies and stops of a cluster. */
export type Reach = 'all' | ReadonlySet<string>;

/** A moment on somebody's clock. */
export type Moment = { readonly wallMs: number; readonly timeZone: string };

export type Sight = Moment & {
  readonly reads: Reach;
  readonly acts: Reach;
  /** What is shown of `reads`: all of it, or the namespace that the viewer has chosen. */
  readonly shown: Reach;
  /** A short name for a text, fit for a path. Nobody can find two texts with the same. */
  toId(text: string): string;
};

/** `namespace`: undefined for what belongs to none. */
export function reaches(reach: Reach, namespace: string | undefined): boolean {
  return reach === 'all' || (namespace !== undefined && reach.has(namespace));
}

/** What belongs to no namespace concerns each: who may read it sees it beside any that they choose. */
export function sees({ reads, shown }: Sight, namespace: string | undefined): boolean {
  return namespace === undefined ? reads === 'all' : reaches(shown, namespace);
}

/** Of a `policyLabel`; undefined for a policy of the cluster. */
export function namespaceOfPolicy(label: string): string | undefined {
  return label.slice(0, Math.max(0, label.indexOf('/'))) || undefined;
}

/** One text for a name in a namespace. */
export function toPlace(namespace: string, name: string): string {
  return `${namespace}\n${name}`;
}

/** A date can hold it. */
export function isTime(wallMs: number): boolean {
  return Math.abs(wallMs) <= 8.64e15;
}

/** ISO 8601; null for a time that never comes. */
export function toIso(wallMs: number): string | null {
  return isTime(wallMs) ? toTime(wallMs) : null;
}

/** ISO 8601, in UTC. */
export function toTime(wallMs: number): string {
  return Temporal.Instant.fromEpochMilliseconds(Math.floor(wallMs)).toString({ fractionalSecondDigits: 3 });
}
