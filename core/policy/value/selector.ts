// Label selectors as Kubernetes has them: a list of requirements that must all hold.

/** What one label must be. As in Kubernetes, NotIn holds for a label that is not there. */
export type Requirement =
  | { readonly operator: 'In' | 'NotIn'; readonly key: string; readonly values: readonly string[] }
  | { readonly operator: 'Exists' | 'DoesNotExist'; readonly key: string };

/** Requirements that must all hold; without any it holds for everything. */
export type Selector = readonly Requirement[];

/** Labels by key, of an agent or of a namespace. */
export type Labels = Readonly<Record<string, string>>;

/** The name of a namespace as its label: Kubernetes gives it to every namespace, and lets nobody change it. */
export const NAMESPACE_NAME_LABEL = 'kubernetes.io/metadata.name';

/** The selector that holds for everything. */
export const EVERYTHING: Selector = [];

/** Does every requirement hold for these labels? */
export function holdsFor(selector: Selector, labels: Labels): boolean {
  return selector.every((requirement) => isMet(requirement, labels));
}

/** The selector in the words of `kubectl get -l`: `app=review,tier in (a,b),!canary`; '' for everything. */
export function toSelectorText(selector: Selector): string {
  return selector.map(toText).join(',');
}

function isMet(requirement: Requirement, labels: Labels): boolean {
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
