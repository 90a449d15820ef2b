// What the reader looks at. It stands in the URL, so that a view can be sent to somebody and Back works.

import { signal } from '@preact/signals';
import { GROUPINGS, type Grouping, ORDERS } from '../../../core/page/page-api.ts';

/** '' is the default of each, and is left out of the URL. */
export type Address = {
  readonly view: '' | 'limits' | 'activity';
  readonly namespace: string;
  readonly by: Grouping | '';
  readonly order: string;
  readonly q: string;
  /** The one that is open. */
  readonly agent: string;
  readonly agentNamespace: string;
};

export const address = signal(parseAddress(location.search));

/** What is not known counts as left out. */
function parseAddress(search: string): Address {
  const query = new URLSearchParams(search);
  const text = (name: keyof Address): string => query.get(name) ?? '';
  const oneOf = <Word extends string>(name: keyof Address, words: readonly Word[]): Word | '' =>
    words.find((word) => word === text(name)) ?? '';
  return {
    ...{
      view: oneOf('view', ['limits', 'activity']),
      namespace: text('namespace'),
      by: oneOf('by', GROUPINGS),
    },
    ...{ order: oneOf('order', [...ORDERS, ...ORDERS.map((order) => `-${order}`)]), q: text('q') },
    ...{ agent: text('agent'), agentNamespace: text('agentNamespace') },
  };
}

/** The URL of what is shown, with these changes. */
export function toHref(change: Partial<Address>): string {
  const given = Object.entries({ ...address.value, ...change }).filter(([, value]) => value !== '');
  return given.length === 0 ? location.pathname : `?${new URLSearchParams(given)}`;
}

/** `replaceState`: Back skips it, as each letter of a search. */
export function go(change: Partial<Address>, how: 'pushState' | 'replaceState' = 'pushState'): void {
  const before = toHref({});
  address.value = { ...address.value, ...change };
  if (toHref({}) !== before) history[how](null, '', toHref({}));
}

export function followHistory(): void {
  addEventListener('popstate', () => {
    address.value = parseAddress(location.search);
  });
}
