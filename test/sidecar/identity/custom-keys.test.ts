// Tests that labels, claims and tags apply to calls on every front end of a real sidecar.

import { createServer } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { NAMESPACE_NAME_LABEL } from '../../../core/policy/value/selector.ts';
import { ClusterWatch } from '../../../operator/kube/pods/cluster-watch.ts';
import type { SidecarAccess } from '../../../operator/sidecars/sidecar-access.ts';
import {
  RateLimitResponse_Code as Code,
  RateLimitService,
} from '../../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import { SidecarClient } from '../../../sidecar/mcp/stdio/sidecar-client.ts';
import type { LimitsView } from '../../../sidecar/observe/views/limits-view.ts';
import { createFolder } from '../../folder.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { FakeApi } from '../../operator/kube/fake-api.ts';
import { SILENT } from '../../silent-log.ts';
import { testClock } from '../../time/test-clock.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { call, startControlled } from '../control/controlled.ts';
import { startProxy } from '../front-ends/forward-proxy/world.ts';
import { CHAT, startWorld } from '../front-ends/grpc/world.ts';
import { connect, RESPONSES, startWorld as startSocketWorld } from '../front-ends/websocket/world.ts';
import { type Governed, policyOf } from '../governed.ts';
import { toolCall } from '../mcp/sdks/messages.ts';
import { startWorld as startTaskWorld, taskPolicy } from '../tasks/world.ts';
import { createIssuer } from './token-issuer.ts';

useVirtualTime();

const oneEach = (per: string, rest = '', unit = 'Requests'): string =>
  `{name: own, per: ["${per}"], unit: ${unit}, budget: {limit: 1, period: Total}, onLimit: {action: Deny}${rest}}`;
const PER_TAG = policyOf([oneEach('tag:project')]);
const PER_LABEL = policyOf([oneEach('label:team')]);
const tagged = (project: string) => ({ 'flyball-tag-project': project });

/** Calls `ask` for each value sequentially. */
async function inTurn<Value, Result>(values: readonly Value[], ask: (value: Value) => Promise<Result>) {
  const results: Result[] = [];
  for (const value of values) results.push(await ask(value));
  return results;
}

async function viewOf({ url }: Governed, headers = {}): Promise<LimitsView['limits']> {
  return ((await (await fetch(`${url}/v1/limits`, { headers })).json()) as LimitsView).limits;
}

describe('a tag', () => {
  it('selects the same bucket over HTTP, gRPC and Envoy, and untagged calls share a separate bucket', async () => {
    const world = await startWorld(PER_TAG);
    const reserve = (tags: Record<string, string>) => world.client.reserve({ call: { ...CHAT, tags } });
    const envoy = async (...values: string[]) => {
      const descriptors = [{ entries: values.map((value) => ({ key: 'tag:project', value })) }];
      return (await world.client.send(RateLimitService.method.shouldRateLimit, { descriptors }).response)
        .overallCode;
    };
    const sent = [tagged('a'), tagged('a'), {}, tagged(''), { 'flyball-tag-other': 'x' }];
    expect(await inTurn(sent, async (headers) => (await call(world, headers)).status)).toEqual([
      200, 429, 200, 429, 429,
    ]);
    await expect(reserve({ project: 'a' })).rejects.toThrow(/test\/own/);
    await reserve({ project: 'b' });
    expect([await envoy('b'), await envoy('c', 'd'), await envoy('c')]).toEqual([
      Code.OVER_LIMIT,
      Code.OVER_LIMIT,
      Code.OK,
    ]);
    expect((await call(world, tagged('c'))).status).toBe(429);
  });

  it('is treated as missing when omitted, even if it is named like an Object.prototype property', async () => {
    const world = await startWorld(policyOf([oneEach('tag:constructor')]));
    await world.client.reserve({ call: CHAT });
    expect((await call(world)).status).toBe(429);
  });

  it('applies on a WebSocket', async () => {
    const world = await startSocketWorld({
      policies: policyOf([oneEach('tag:project', ', match: {kinds: [LLM]}')]),
    });
    const answers = await inTurn(['a', 'a', 'b'], async (each) =>
      (await connect(world, RESPONSES, tagged(each))).ask(),
    );
    expect(answers.map(({ type }) => type === 'error')).toEqual([false, true, false]);
  });

  it('applies to a tunnel, and is rejected if it is sent twice', async () => {
    const world = await startProxy(PER_TAG);
    const heads = await inTurn([['a'], ['a'], ['b'], ['c', 'd']], async (values) => {
      const { socket, head } = await world.tunnel(
        'a.test:443',
        values.map((each) => `Flyball-Tag-Project: ${each}\r\n`).join(''),
      );
      socket.destroy();
      return head.split(' ')[1];
    });
    expect(heads).toEqual(['200', '429', '200', '401']);
  });

  it('applies to tasks and MCP, and is not forwarded', async () => {
    const world = await startTaskWorld({
      policies: taskPolicy({ limits: [oneEach('tag:project', '', 'ToolCalls')] }),
    });
    await world.submit(tagged('a'));
    expect(Object.keys((await world.tool.call()).headers).join()).not.toContain('flyball-tag');
    const { body } = await world.send('/upstream/tools/mcp', {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...tagged('a') },
      body: toolCall('search'),
    });
    expect(body).toContain('test/own');
    await world.submit(tagged('b'));
    await world.tool.call(1);
  });
});

describe('a claim', () => {
  const issuer = createIssuer('one');

  async function start(limits: readonly string[]) {
    const folder = createFolder({ 'keys.json': JSON.stringify({ keys: [issuer.jwk] }) });
    onTestFinished(folder.remove);
    return startWorld(policyOf(limits), { settings: { userKeys: folder.pathOf('keys.json') } });
  }
  const signed = async (claims: Record<string, unknown>) => ({
    'flyball-user-token': await issuer.sign(claims),
  });

  it('selects one bucket for all users with the same value, and is read only from a verified token', async () => {
    const world = await start([oneEach('claim:team')]);
    const sent = [
      await signed({ team: 'sales' }),
      await signed({ team: 'sales', sub: 'bob' }),
      { 'flyball-tag-team': 'legal' },
      await signed({ team: { name: 'legal' } }),
      await signed({ team: 'x'.repeat(257) }),
      await signed({ team: 'legal' }),
    ];
    expect(await inTurn(sent, async (headers) => (await call(world, headers)).status)).toEqual([
      200, 429, 200, 429, 429, 200,
    ]);
  });

  it("determines which team's limit is shown to the caller", async () => {
    const legalKey = 'key: {"claim:team": legal}';
    const world = await start([
      oneEach(
        'claim:team',
        `, overrides: [{${legalKey}, limit: 8, until: "2020-01-01T00:00:00Z"}, {${legalKey}, limit: 7}]`,
      ),
      '{name: sales, match: {keys: {"claim:team": [sales]}}, unit: Requests, budget: {limit: 9, period: Total}}',
    ]);
    const [sales, legal] = [await signed({ team: 'sales' }), await signed({ team: 'legal' })];
    await call(world, sales);
    expect(await viewOf(world, sales)).toMatchObject([{ remaining: 0 }, { remaining: 8 }]);
    expect(await viewOf(world, legal)).toMatchObject([{ key: { 'claim:team': 'legal' }, remaining: 7 }]);
  });
});

describe('a label', () => {
  const teamOf = async (governed: Governed) => (await viewOf(governed))?.[0]?.key['label:team'];

  it('applies to MCP over stdio', async () => {
    const world = await startWorld(PER_LABEL, { settings: { labels: new Map([['team', 'sales']]) } });
    const ended = new AbortController();
    await new SidecarClient(new URL(world.url), 'office').decide(
      Buffer.from(toolCall('search')),
      ended.signal,
    );
    ended.abort();
    expect(await viewOf(world)).toMatchObject([{ key: { 'label:team': 'sales' }, remaining: 0 }]);
  });

  it('is read from the namespace, falling back to the pod, and is updated when either changes', async () => {
    const api = new FakeApi();
    const NAMESPACE = '/api/v1/namespaces/default';
    const label = (path: string, labels: object): void =>
      void api.put(path, { metadata: { labels: { [NAMESPACE_NAME_LABEL]: 'default', ...labels } } });
    label(NAMESPACE, {});
    label(`${NAMESPACE}/pods/a`, { team: 'of-pod' });
    const watch = new ClusterWatch(api, SILENT, testClock());
    const world = new ControlWorld();
    onTestFinished(() => world.close().then(() => watch.close()));
    await idle();
    expect(watch.isSynced).toBe(true);
    const access: SidecarAccess = {
      createServer: (accept) => createServer(accept),
      identify: async () => ({
        namespace: 'default',
        name: 'a',
        podUid: String(watch.pods.get('default/a')?.uid),
      }),
      close: () => undefined,
    };
    const replica = await world.start(PER_LABEL, { access, podLabels: watch });
    const settings = { namespaceLabels: new Map([['team', 'at-injection']]) };
    const sidecar = await startControlled([replica.address], { settings, workload: { pod: 'a' } });
    for (const [path, labels, team] of [
      [NAMESPACE, {}, 'of-pod'],
      [`${NAMESPACE}/pods/a`, { team: 'moved' }, 'moved'],
      [NAMESPACE, { team: 'of-namespace' }, 'of-namespace'],
      [NAMESPACE, { team: '' }, 'unknown'],
    ] as const) {
      label(path, labels);
      await settled();
      expect(await teamOf(sidecar)).toBe(team);
      await idle();
      expect((await call(sidecar)).status).toBe(200);
      expect((await call(sidecar)).status).toBe(429);
    }
  });
});
