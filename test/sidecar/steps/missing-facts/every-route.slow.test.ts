// Crosses every route with every kind of rule, and with bodies below and above --max-body. The upstream calls a denied
// tool whenever a route can.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { HEADERS, start } from '../model-tools/forms.ts';
import { DENIED, ROUTES, type TestRoute, UNCLASSIFIED, USER } from './routes.ts';

useVirtualTime();

const MAX_BODY = 2_048;
const CALLS = '{name: calls, unit: Requests, rates: [{limit: 1M, window: 1s}]}';

const withField = (field: string): string => policyOf([CALLS], `  ${field}\n`);
const withLimit = (limit: string): string => policyOf([CALLS, `{name: zero, ${limit}}`]);
const ZERO = 'rates: [{limit: 0, window: 1s}]';

/** Each kind of rule, written so that it denies the tool `name`. */
const TOOL_RULES: Readonly<Record<string, (name: string) => string>> = {
  restrictedTools: (name) => withField(`restrictedTools: [${name}]`),
  allowedTools: () => withField('allowedTools: [read_file]'),
  restrictedCalls: (name) =>
    withField(`restrictedCalls: [{tools: [${name}], when: 'call.args.path != "a"'}]`),
  requireApproval: (name) => withField(`requireApproval: [{tools: [${name}]}]`),
  'a limit on the tool': (name) => withLimit(`match: {tools: [${name}]}, unit: ToolCalls, ${ZERO}`),
  'a limit on all tools': () => withLimit(`unit: ToolCalls, ${ZERO}`),
  'a stop of the tool': (name) => withField(`stops: [{tool: ${name}}]`),
};

/** What passed the sidecar in each direction. `sent` is undefined if the upstream got no request. */
type Crossing = { readonly route: TestRoute; readonly sent: string | undefined; readonly received: string };

/** Sends a request on each route. */
async function crossAll(policies: string, padding: number): Promise<Crossing[]> {
  const sent = new Map<number, string>();
  const server = createServer(async (request, response) => {
    const at = Number(request.headers['x-route']);
    sent.set(at, await text(request));
    response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(ROUTES[at]?.response));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const upstreams = new Map(
    ROUTES.map(({ upstream }) => [
      upstream,
      Object.assign(new URL(origin), upstream === 'tools' ? {} : { api: upstream }),
    ]),
  );
  const { url } = await start({ policies, settings: { upstreams, maxBody: MAX_BODY } });
  const crossings: Crossing[] = [];
  for (const [at, route] of ROUTES.entries()) {
    const response = await fetch(`${url}/upstream/${route.upstream}${route.path}`, {
      method: route.method,
      headers: {
        ...HEADERS,
        'x-route': String(at),
        'flyball-session': 'chat-7',
        'ai-language-model-id': 'openai/m',
        'ai-model-id': 'openai/m',
      },
      body: JSON.stringify(route.request) + ' '.repeat(padding),
    });
    crossings.push({ route, received: await response.text(), sent: sent.get(at) });
  }
  return crossings;
}

function where(crossings: readonly Crossing[], test: (crossing: Crossing) => boolean | undefined): string[] {
  return crossings.filter(test).map(({ route }) => `${route.upstream} ${route.path}`);
}

it('every route is classified in routes.ts', () => {
  expect(UNCLASSIFIED).toEqual([]);
  expect(ROUTES.length).toBeGreaterThan(150);
});

describe.each([
  ['below', 0],
  ['above', MAX_BODY],
])('with a body %s --max-body', (_, padding) => {
  it('every route that has tools delivers the tool call if no rule denies it', async () => {
    const crossings = await crossAll(policyOf([CALLS]), padding);
    const lost = where(crossings, ({ route, received }) => route.hasTools && !received.includes(DENIED));
    expect(lost).toEqual([]);
  });

  it.each([
    ...Object.entries(TOOL_RULES).map(([kind, toPolicy]) => [kind, toPolicy('delete_file')]),
    ['restrictedActions', withField('restrictedActions: [DeleteFiles]')],
  ])('a tool that %s denies never reaches the agent', async (_kind, policies) => {
    expect(where(await crossAll(policies, padding), ({ received }) => received.includes(DENIED))).toEqual([]);
  });

  it.each(Object.entries(TOOL_RULES))(
    'a web search that %s denies never reaches the provider',
    async (_kind, toPolicy) => {
      const crossings = await crossAll(toPolicy('web_search'), padding);
      expect(where(crossings, ({ sent }) => /"(?:web_search|googleSearch)"/.test(sent ?? ''))).toEqual([]);
    },
  );

  it.each(['agent: agent', 'session: chat-7', 'allCalls: true'])(
    'no request of a stopped caller is sent: %s',
    async (stop) => {
      const crossings = await crossAll(withField(`stops: [{${stop}}]`), padding);
      expect(where(crossings, ({ sent }) => sent !== undefined)).toEqual([]);
    },
  );

  it.each([
    ['a stop', withField(`stops: [{user: ${USER}}]`)],
    ['a limit', withLimit(`match: {when: 'call.user == "${USER}"'}, unit: Requests, ${ZERO}`)],
  ])('%s of a user whom only the body names applies', async (_kind, policies) => {
    const crossings = await crossAll(policies, padding);
    expect(where(crossings, ({ route, sent }) => route.namesUser && sent !== undefined)).toEqual([]);
  });

  it('a Shadow rule denies nothing, and an enforced rule denies no route without tools', async () => {
    const [free, shadowed, enforced] = await Promise.all(
      [
        policyOf([CALLS]),
        withField('restrictedTools: [delete_file]\n  mode: Shadow'),
        withField('restrictedTools: [delete_file]'),
      ].map((each) => crossAll(each, padding)),
    );
    const unsent = (crossings: readonly Crossing[] = [], isCompared = (_: TestRoute) => true) =>
      where(crossings, ({ route, sent }) => isCompared(route) && sent === undefined);
    expect(unsent(shadowed)).toEqual(unsent(free));
    // Text completions are parsed like chat completions, so a large one may offer tools.
    const isPlain = ({ hasTools, path }: TestRoute) =>
      !hasTools && !/\/(?:completions|decisions)$/.test(path);
    expect(unsent(enforced, isPlain)).toEqual(unsent(free, isPlain));
  });
});
