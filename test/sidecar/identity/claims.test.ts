// Claims as identity providers issue them, through a real sidecar.

import { readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { toLog } from '../../../lib/runtime/log.ts';
import { readClaim } from '../../../sidecar/identity/claims.ts';
import type { LimitsView } from '../../../sidecar/observe/views/limits-view.ts';
import { createFolder } from '../../folder.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { call, startControlled } from '../control/controlled.ts';
import { type Governed, type GovernedOptions, policyOf, startGoverned } from '../governed.ts';
import { createIssuer } from './token-issuer.ts';

useVirtualTime();

describe('a claim', () => {
  it.each<[string, string, Record<string, unknown>, string[], string?]>([
    ['a string', 'a', { a: 'x y' }, ['x y']],
    ['a number', 'a', { a: 7 }, ['7']],
    ['a boolean', 'a', { a: false }, ['false']],
    ['a list', 'a', { a: ['y', 'x', 'y', 1, null, ''] }, ['1', 'x', 'y']],
    ['nested', 'a.b.c', { a: { b: { c: ['x'] } } }, ['x']],
    ['in each object of a list', 'a.b', { a: [{ b: 'x' }, { b: ['y'] }, {}] }, ['x', 'y']],
    ['nested under a name with dots', 'https://a.example/b.c', { 'https://a.example/b': { c: 'x' } }, ['x']],
    ['both top-level and nested', 'a.b', { a: { b: 'nested' }, 'a.b': 'top' }, ['top']],
    ['nested under the shorter of two names', 'a.b.c', { 'a.b': {}, a: { 'b.c': 'x' } }, ['x']],
    ['an empty list', 'a', { a: [] }, []],
    ['null', 'a', { a: null }, []],
    ['looked up inside a string', 'a.length', { a: 'x' }, []],
    ['named like an Object.prototype property', 'a.constructor', { a: {} }, []],
    ['an object', 'a', { a: { b: 'x' } }, [], 'unreadable'],
    ['partly unreadable', 'a', { a: ['x', 'y'.repeat(257), 'a\nb', ['z']] }, ['x'], 'unreadable'],
    ['a number that JSON has rounded', 'a', { a: 2 ** 53 }, [], 'unreadable'],
    ['distributed', 'a.b', { _claim_names: { a: 'src1' } }, [], 'omitted'],
    ['replaced by hasgroups', 'groups', { hasgroups: true }, [], 'omitted'],
    [
      'missing while another claim is omitted',
      'roles',
      { hasgroups: true, _claim_names: { groups: 'src1' } },
      [],
    ],
  ])('is parsed when it is %s', (_, name, claims, ...[members, gap]) => {
    expect(readClaim(claims, name)).toEqual({ members, gap });
  });
});

const issuer = createIssuer('one');
const OVERAGE = { _claim_names: { groups: 'src1' }, _claim_sources: { src1: { endpoint: 'secret' } } };
const PER_GROUP = 'per: ["claim:groups"]';
const limitOf = (fields: string, amount = 1): string =>
  `{name: own, ${fields}, unit: Requests, budget: {limit: ${amount}, period: Total}, onLimit: {action: Deny}}`;

function withKeys(): { userKeys: string } {
  const folder = createFolder({ 'keys.json': JSON.stringify({ keys: [issuer.jwk] }) });
  onTestFinished(folder.remove);
  return { userKeys: folder.pathOf('keys.json') };
}

async function start(limit: string, options: Partial<GovernedOptions> = {}): Promise<Governed> {
  const governed = await startGoverned({ policies: policyOf([limit]), settings: withKeys(), ...options });
  onTestFinished(() => governed.close());
  return governed;
}

const signed = async (claims: Record<string, unknown>) => ({
  'flyball-user-token': await issuer.sign(claims),
});

async function statusesOf(sidecar: Governed, ...tokens: Record<string, unknown>[]): Promise<number[]> {
  const statuses: number[] = [];
  for (const claims of tokens) statuses.push((await call(sidecar, await signed(claims))).status);
  return statuses;
}

describe('a sidecar', () => {
  it('applies a limit even if its claim is unreadable, and logs each cause once without claim values', async () => {
    const lines: unknown[] = [];
    const log = toLog('info', (level, message, { name }) => {
      if (name === 'claim:groups') lines.push([level, message]);
    });
    const sidecar = await start(limitOf('match: {keys: {"claim:groups": [sales]}}'), { log });
    const unreadable = { groups: { id: 'secret' } };
    const tokens = [{ groups: ['all', 'sales'] }, { groups: ['all', 'legal'] }, {}, OVERAGE, unreadable];
    expect(await statusesOf(sidecar, ...tokens)).toEqual([200, 200, 200, 429, 429]);
    await statusesOf(sidecar, { sub: 'bob' }, { hasgroups: true }, { ...unreadable, sub: 'bob' });
    expect(lines).toEqual([
      ['info', expect.stringContaining('is missing a claim')],
      ['warn', expect.stringContaining('omitted a claim')],
      ['warn', expect.stringContaining('is unreadable')],
    ]);
    expect(JSON.stringify(lines)).not.toContain('secret');
  });

  it('denies a call with an explanation if its limit is keyed by a claim that the token omits', async () => {
    const { status, body } = await call(await start(limitOf(PER_GROUP)), await signed(OVERAGE));
    expect([status, body]).toEqual([401, expect.stringContaining('left out of the user token')]);
  });

  it('records only the groups that a limit selects, and only the exhausted group when a call is denied', async () => {
    const sidecar = await start(limitOf(`${PER_GROUP}, match: {keys: {"claim:groups": ["team-*"]}}`));
    const recorded = async (...groups: string[]) => {
      const { headers } = await call(sidecar, await signed({ groups }));
      const response = await fetch(`${sidecar.url}/v1/decisions/${headers.get('flyball-decision')}`);
      return /"claim:groups": ?"([^"]*)"/.exec(await response.text())?.[1];
    };
    expect(await recorded('team-b', 'secret', 'team-a')).toBe('team-a,team-b');
    expect(await recorded('team-c', 'secret', 'team-b')).toBe('team-b');
    expect(await recorded('all', 'secret')).toBe('(others)');
    expect(await recorded('all')).toBe('all');
    const headers = await signed({ groups: ['team-b', 'team-c', 'all'] });
    const { limits } = (await (await fetch(`${sidecar.url}/v1/limits`, { headers })).json()) as LimitsView;
    expect(limits.map(({ key, remaining }) => [key['claim:groups'], remaining])).toEqual([
      ['team-b', 0],
      ['team-c', 1],
    ]);
  });
});

describe('a denial under a limit keyed by a list claim', () => {
  async function denialOf(usedUp: string[], limit = limitOf(PER_GROUP)): Promise<string> {
    const sidecar = await start(limit);
    await statusesOf(sidecar, { groups: usedUp });
    const { body } = await call(sidecar, await signed({ groups: ['fresh', ...usedUp] }));
    return JSON.parse(body).error.message;
  }
  const RATE = `{name: own, ${PER_GROUP}, unit: Requests, rates: [{limit: 1, window: 30s}], onLimit: {action: Deny}}`;

  it.each([
    ['team-b', '"team-b"'],
    ['研究 "x"', String.raw`"\u7814\u7a76 \"x\""`],
  ])('names the exhausted group in ASCII, after the amounts in the message: %s', async (group, quoted) => {
    expect(await denialOf([group])).toContain(`requested 1. This is the limit for claim:groups ${quoted}. `);
  });

  it('names each group that the call must wait for', async () => {
    expect(await denialOf(['a', 'b'], RATE)).toMatch(
      /for claim:groups "[ab]"\..* also exceed .* for claim:groups "[ab]"\./,
    );
  });

  it('omits a group from a retryable denial if its name would make a framework stop retrying', async () => {
    expect(await denialOf(['billing'], RATE)).toMatch(/^Rate limit reached(?!.*billing)/);
    expect(await denialOf(['billing'])).toContain('"billing"');
  });
});

it('the example in the reference docs limits only teams, and rejects users without a team', async () => {
  const page = readFileSync(new URL('../../../docs/reference/policy.md', import.meta.url), 'utf8');
  const [, yaml = '', glob = ''] =
    /## Claims\n.*?```yaml\n(.*?)```.*?--user-required-claim 'groups=(.*?)'/s.exec(page) ?? [];
  const policies = yaml.replace('unit: USD', 'unit: Requests').replace('"500.00"', '0');
  const settings = { ...withKeys(), userRequiredClaims: new Map([['groups', [glob]]]) };
  const tokens = [[], ['all'], ['all', 'other'], ['all', 'team-a']].map((groups) => ({ groups }));
  expect(await statusesOf(await start('', { policies }), ...tokens)).toEqual([200, 200, 200, 403]);
  expect(await statusesOf(await start('', { policies, settings }), ...tokens)).toEqual([401, 401, 401, 403]);
});

describe('two sidecars with a control plane', () => {
  async function startPair(limit: string): Promise<[Governed, Governed]> {
    const world = new ControlWorld();
    onTestFinished(() => world.close());
    const { address } = await world.start(policyOf([limit]));
    const startPod = (pod: string) => startControlled([address], { settings: withKeys(), workload: { pod } });
    return [await startPod('one'), await startPod('two')];
  }

  it("share each group's bucket, and charge no group for a denied call", async () => {
    const [one, two] = await startPair(
      limitOf(`${PER_GROUP}, overrides: [{key: {"claim:groups": b}, limit: 2}]`),
    );
    expect(await statusesOf(one, { groups: ['a', 'b'] })).toEqual([200]);
    const tokens = [['a', 'c'], ['b', 'c'], ['b', 'd'], ['c'], ['d']].map((groups) => ({ groups }));
    expect(await statusesOf(two, ...tokens)).toEqual([429, 200, 429, 429, 200]);
  });

  it('charge every group of a user who belongs to 200 groups', async () => {
    const [one, two] = await startPair(limitOf(PER_GROUP));
    const groups = Array.from({ length: 200 }, (_, at) => `g${at}`);
    await idle();
    expect((await statusesOf(one, { groups }))[0]).toBe(200);
    const tokens = [['g0'], ['g99', 'new'], ['g199'], ['new']].map((each) => ({ groups: each }));
    expect(await statusesOf(two, ...tokens)).toEqual([429, 429, 429, 200]);
  });
});
