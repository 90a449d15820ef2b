// The current view. It is kept in the URL, so that views can be shared and Back works.

import { signal } from '@preact/signals';
import { type Grouping, ORDERS, parseGrouping } from '../../../core/page/page-api.ts';

/** Each field defaults to '', which is omitted from the URL. */
export type Address = {
  readonly view: '' | 'limits' | 'activity';
  readonly namespace: string;
  readonly by: Grouping | '';
  readonly order: string;
  readonly q: string;
  /** The search among the open approval requests. */
  readonly request: string;
  /** The first and the last day of the spend breakdown, such as `2026-12-01`. */
  readonly from: string;
  readonly to: string;
  /** The page number of the view's list. */
  readonly page: string;
  /** The agent whose panel is open. */
  readonly agent: string;
  readonly agentNamespace: string;
};

export const address = signal(parseAddress(location.search));

/** Unknown values count as absent. */
function parseAddress(search: string): Address {
  const query = new URLSearchParams(search);
  const text = (name: keyof Address): string => query.get(name) ?? '';
  const oneOf = <Word extends string>(name: keyof Address, words: readonly Word[]): Word | '' =>
    words.find((word) => word === text(name)) ?? '';
  return {
    view: oneOf('view', ['limits', 'activity']),
    namespace: text('namespace'),
    by: parseGrouping(text('by')) ?? '',
    order: oneOf('order', [...ORDERS, ...ORDERS.map((order) => `-${order}`)]),
    q: text('q'),
    request: text('request'),
    from: text('from'),
    to: text('to'),
    page: /^[1-9]\d{0,5}$/.test(text('page')) ? text('page') : '',
    agent: text('agent'),
    agentNamespace: text('agentNamespace'),
  };
}

/** Any change but that of the agent's panel leads to the first page, unless it names another. */
function toAddress(change: Partial<Address>): Address {
  return { ...address.value, ...(change.agent === undefined && { page: '' }), ...change };
}

/** Returns the current URL with these changes applied. */
export function toHref(change: Partial<Address>): string {
  const given = Object.entries(toAddress(change)).filter(([, value]) => value !== '');
  return given.length === 0 ? location.pathname : `?${new URLSearchParams(given)}`;
}

/** Navigates. With `replaceState`, no history entry is added, for example while typing a search. */
export function go(change: Partial<Address>, how: 'pushState' | 'replaceState' = 'pushState'): void {
  const href = toHref(change);
  if (href !== toHref(address.value)) history[how](null, '', href);
  address.value = toAddress(change);
}

export function watchHistory(): void {
  addEventListener('popstate', () => {
    address.value = parseAddress(location.search);
  });
}
