// The tables of docs/reference/routes.md: what the sidecar does with each paid route of each provider.

import { DISCONNECT_RECORDS } from '../../core/providers/disconnects.ts';
import { batchRouteOf } from '../../sidecar/protocol/batch/batch-route.ts';
import { BUILT_IN_PROVIDERS, type Provider } from '../../sidecar/protocol/providers.ts';
import { routeOf } from '../../sidecar/protocol/route.ts';
import { type SocketKind, socketKindOf } from '../../sidecar/protocol/socket-kind.ts';
import { UNMETERED_ROUTES, unmeteredRouteAt } from '../../sidecar/protocol/unmetered-routes.ts';
import { SDK_ROUTES } from '../sdk-routes.ts';
import { code, type Sections, table, unique } from './markdown.ts';

const SOCKETS: Readonly<Record<Exclude<SocketKind, 'unread'>, string>> = {
  responses: 'tokens of each `response.create`',
  realtime: 'the text, audio and image tokens of each response',
};

export const ROUTE_SECTIONS: Sections = {
  reasons: table(
    ['kind of route', 'message of the denial', 'a tool rule denies it too'],
    UNMETERED_ROUTES.map(({ name, why, missing }) => [name, why, missing === undefined ? 'no' : 'yes']),
  ),
  disconnects: table(
    ['provider', 'generation of a streamed response', 'generation of other responses', 'sources'],
    DISCONNECT_RECORDS.map(({ providers, streamed, nonStreamed, sources }) => [
      providers.map(code).join(', '),
      streamed,
      nonStreamed,
      sources.map((url) => `[${new URL(url).hostname}](${url})`).join(', '),
    ]),
  ),
  providers: BUILT_IN_PROVIDERS.flatMap(renderProvider).join('\n\n'),
};

/** Renders the routes of one provider. Throws for a provider without routes, or a denial without a reason. */
function renderProvider(provider: Provider): string[] {
  const known = SDK_ROUTES[provider.name];
  if (known === undefined) throw new Error(`add the routes of ${provider.name} to scripts/sdk-routes.ts`);
  const rows = [
    ...unique(known.routes())
      .sort()
      .map((route) => [route, treatmentOf(provider, route)]),
    ...unique(known.sockets?.() ?? [])
      .sort()
      .map((path) => [`WebSocket ${path}`, socketTreatmentOf(provider, path)]),
  ].filter(([, treatment]) => treatment !== undefined);
  const isDenied = ([, treatment]: (string | undefined)[]): number =>
    Number(!treatment?.startsWith('metered'));
  const lines = rows
    .toSorted((a, b) => isDenied(a) - isDenied(b))
    .map(([route = '', what = '']) => [code(route), what]);
  return [
    `## ${provider.name}`,
    ...(known.note === undefined ? [] : [known.note]),
    table(['route', 'under a limit on tokens or dollars'], lines),
  ];
}

/** Describes how a route is handled, or returns undefined for a free route. */
function treatmentOf(provider: Provider, written: string): string | undefined {
  const [method = '', path = ''] = written.split(' ');
  if (batchRouteOf({ service: provider }, method, path)?.kind === 'create')
    return 'metered: tokens at [batch prices](#batches), charged when the agent fetches the results';
  const route = routeOf(provider, method, path);
  switch (route.kind) {
    case 'metered':
      return 'metered: tokens';
    case 'lazy':
      return `metered: ${route.billing}`;
    case 'invalid':
      return `never forwarded. ${route.problem}`;
    case 'unparsed':
      return route.paid ? denialAt(path) : undefined;
    default:
      return undefined;
  }
}

function socketTreatmentOf(provider: Provider, path: string): string {
  const kind = socketKindOf(provider, path);
  if (kind === undefined) return 'never forwarded';
  return kind === 'unread' ? denialAt(path) : `metered: ${SOCKETS[kind]}`;
}

function denialAt(path: string): string {
  const known = unmeteredRouteAt(path);
  if (known === undefined)
    throw new Error(`meter ${path}, or add it to a free-posts.ts or to unmetered-routes.ts`);
  return `denied: [${known.name}](#why-a-route-is-denied)`;
}
