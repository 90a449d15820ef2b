// Kubernetes label selectors: a list of requirements that must all be met.

/** A requirement on one label. As in Kubernetes, an absent label meets NotIn. */
export type Requirement =
  | { readonly operator: 'In' | 'NotIn'; readonly key: string; readonly values: readonly string[] }
  | { readonly operator: 'Exists' | 'DoesNotExist'; readonly key: string };

/** Requirements that must all be met. An empty selector matches everything. */
export type Selector = readonly Requirement[];

/** Labels by key, of an agent or of a namespace. */
export type LabelSet = Readonly<Record<string, string>>;

/** The immutable label in which Kubernetes stores the name of every namespace. */
export const NAMESPACE_NAME_LABEL = 'kubernetes.io/metadata.name';

/** The selector that matches everything. */
export const EVERYTHING: Selector = [];

/** Whether these labels meet every requirement. */
export function matchesLabels(selector: Selector, labels: LabelSet): boolean {
  return selector.every((requirement) => isMet(requirement, labels));
}

/** The selector in the syntax of `kubectl get -l`: `app=review,tier in (a,b),!canary`; '' for everything. */
export function toSelectorText(selector: Selector): string {
  return selector.map(toText).join(',');
}

function isMet(requirement: Requirement, labels: LabelSet): boolean {
  const { key } = requirement;
  const value = Object.hasOwn(labels, key) ? labels[key] : undefined;
  switch (requirement.operator) {
    case 'In':
      return value !== undefined && requirement.values.includes(value);
    case 'NotIn':
      return value === undefined || !requirement.values.includes(value);
    case 'Exists':
      return value !== undefined;
    case 'DoesNotExist':
      return value === undefined;
  }
}

function toText(requirement: Requirement): string {
  const { key } = requirement;
  switch (requirement.operator) {
    case 'In':
      return requirement.values.length === 1
        ? `${key}=${requirement.values[0]}`
        : `${key} in (${requirement.values.join(',')})`;
    case 'NotIn':
      return requirement.values.length === 1
        ? `${key}!=${requirement.values[0]}`
        : `${key} notin (${requirement.values.join(',')})`;
    case 'Exists':
      return key;
    case 'DoesNotExist':
      return `!${key}`;
  }
}
