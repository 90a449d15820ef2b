import { beforeEach, describe, expect, it } from 'vitest';
import { Problem } from '../../../../lib/runtime/problem.ts';
import type { AdmissionRequest } from '../../../../operator/kube/admission/admission-server.ts';
import { PolicyAdmission } from '../../../../operator/kube/admission/policy-admission.ts';
import type { Resource } from '../../../../operator/kube/api/resource.ts';
import { CHANGED_BY, readChangedBy, toChangedBy } from '../../../../operator/kube/policies/changed-by.ts';
import { Deletions } from '../../../../operator/kube/policies/deletions.ts';
import { readPolicyResource } from '../../../../operator/kube/policies/policy-resource.ts';
import { SILENT } from '../../../silent-log.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { createMemoryStore } from '../../store/memory-store.ts';

const clock = useVirtualTime();

let deletions: Deletions;
beforeEach(() => {
  deletions = new Deletions(createMemoryStore(clock));
});

/** A policy whose annotation has the value `said`. */
function policy(limit: number, said?: string, generation = 4): Resource {
  const annotations = { note: 'kept', ...(said !== undefined && { [CHANGED_BY]: said }) };
  const metadata = { name: 'calls', namespace: 'agents', generation, annotations };
  return { kind: 'RateLimitPolicy', metadata, spec: specOf({ limit, window: '1m' }) };
}

const specOf = (rate: object, more: object = {}) => ({
  limits: [{ name: 'calls', unit: 'Requests', rates: [rate], ...more }],
});

const ID = 'RateLimitPolicy/agents/calls';

const admit = (request: Partial<AdmissionRequest>, store: Pick<Deletions, 'note'> = deletions) =>
  new PolicyAdmission({
    deletions: store,
    clock,
    log: SILENT,
    exists: (id) => id === ID,
    secrets: () => ['new', 'old'],
    warningsOf: async ({ limits }) =>
      limits.flatMap(({ match }) => match.agents ?? []).map((name) => `no ${name}`),
  }).admit({
    uid: '1',
    operation: 'UPDATE',
    userInfo: { username: 'bob' },
    object: policy(1),
    oldObject: null,
    ...request,
  });

const changedBy = (user: string, generation: number, secret = 'new'): string =>
  toChangedBy(user, { id: ID, generation }, secret);

const ANN = changedBy('ann', 4);
const BOB = changedBy('bob', 5);

describe("the annotation that records a policy's author", () => {
  it.each<[string, Resource, Resource | null, string | undefined]>([
    ['names the creator', policy(1), null, changedBy('bob', 1)],
    ['names the real creator, ignoring a forged value', policy(1, ANN), null, changedBy('bob', 1)],
    ['names the user who changed the spec', policy(2, ANN), policy(1, ANN), BOB],
    ['is preserved when other fields change', policy(1, ANN), policy(1, ANN), ANN],
    ['is restored when a user edits it', policy(1, BOB), policy(1, ANN), ANN],
    ['is restored when a user removes it', policy(1), policy(1, ANN), ANN],
    ['cannot be added when the author is unknown', policy(1, ANN), policy(1), undefined],
  ])('%s', async (_rule, object, oldObject, expected) => {
    const { patch = [], problem } = await admit({ object, oldObject });
    expect(problem).toBeUndefined();
    const value = patch[0]?.value ?? (object.metadata as Resource).annotations;
    expect(value).toEqual({ note: 'kept', ...(expected !== undefined && { [CHANGED_BY]: expected }) });
  });

  const read = (annotation: unknown, change: { id?: string; generation?: number } = {}) =>
    readChangedBy(annotation, { id: ID, generation: 4, ...change }, ['new', 'old']);

  it('applies only to the change that set it, since a later change may have bypassed the webhook', () => {
    expect([read(ANN), read(changedBy('ann', 4, 'old'))]).toEqual(['ann', 'ann']);
    expect(read(ANN, { generation: 5 })).toBeUndefined();
    expect(read(ANN, { id: 'RateLimitPolicy/agents/other' })).toBeUndefined();
    expect(read(undefined)).toBeUndefined();
  });

  it('applies to a policy with a generated name, unless the generateName prefix differs', async () => {
    const metadata = { generateName: 'trial-', namespace: 'agents' };
    const { patch = [] } = await admit({ operation: 'CREATE', object: { ...policy(1), metadata } });
    const stored = { ...metadata, name: 'trial-x7k2p', generation: 1, annotations: patch[0]?.value };
    const authorOf = (change: Resource) =>
      readPolicyResource('RateLimitPolicy', { metadata: { ...stored, ...change } }, ['new']).changedBy;
    const changes = [{}, { generation: 2 }, { generateName: 'other-' }];
    expect(changes.map(authorOf)).toEqual(['bob', undefined, undefined]);
  });

  it('is trusted only if a replica wrote it, even while the webhook is bypassed', () => {
    for (const forged of [
      'ann',
      'ann (generation 4)',
      changedBy('ann', 4, 'guessed'),
      ANN.replace('ann', 'bob'),
    ])
      expect(read(forged)).toBeUndefined();
  });
});

describe('a policy', () => {
  const bad = { ...policy(1), spec: specOf({ limit: -1, window: '1m' }, { unit: 'Request' }) };
  const PROBLEMS =
    'the policy is not valid:\n' +
    '- spec.limits[0].unit = "Request": must be one of Requests, ToolCalls, InputTokens, OutputTokens, TotalTokens, ' +
    'ComputeSeconds, Concurrency, Sessions, USD, ArgumentSum: did you mean Requests?\n' +
    '- spec.limits[0].rates[0].limit = -1: must be an amount such as 500, 50k or 2M (dollars: a quoted decimal string ' +
    'such as "25.00")';

  it('with an invalid spec is rejected with every problem, its value and its fix', async () => {
    expect(await admit({ operation: 'CREATE', object: bad })).toEqual({ problem: PROBLEMS });
    expect(await admit({ object: bad, oldObject: policy(1) })).toEqual({ problem: PROBLEMS });
    expect((await admit({ object: { ...policy(1), spec: undefined } })).problem).toContain(
      'spec: is required',
    );
  });

  it('that is valid only in older versions is rejected on creation, but kept if already stored', async () => {
    const budget = { limit: 5, period: 'Day', timeZone: 'PST' };
    const outdated = { ...policy(1), spec: { limits: [{ name: 'calls', unit: 'Requests', budget }] } };
    expect((await admit({ operation: 'CREATE', object: outdated })).problem).toContain('timeZone = "PST"');
    expect(readPolicyResource('RateLimitPolicy', outdated).parsed).toMatchObject({
      kind: 'valid',
      warnings: [expect.stringContaining('until then UTC is used')],
    });
  });

  it('with an invalid stored spec can be updated and deleted if the spec is unchanged', async () => {
    const [limit] = bad.spec.limits;
    const reordered = { limits: [Object.fromEntries(Object.entries(limit ?? {}).reverse())] };
    const object = { ...bad, spec: reordered, metadata: { name: 'calls', labels: { team: 'a' } } };
    expect((await admit({ object, oldObject: bad })).problem).toBeUndefined();
    expect(await admit({ operation: 'DELETE', oldObject: bad })).toEqual({});
  });

  it('may omit its name when the API server generates one', async () => {
    const object = { ...policy(1), metadata: { generateName: 'calls-' } };
    expect((await admit({ operation: 'CREATE', object })).problem).toBeUndefined();
  });

  const perUser = (count: number) => {
    const [limit] = specOf({ limit: 1, window: '1m' }).limits;
    const limits = Array.from({ length: count }, (_, n) => ({ ...limit, name: `n${n}`, per: ['user'] }));
    return { ...policy(1), spec: { limits } };
  };

  it("is admitted with the parser's warnings when its spec is written", async () => {
    const expected = [expect.stringMatching(/^spec\.limits\[0\]\.per counts each user separately/)];
    expect((await admit({ object: perUser(1), oldObject: policy(1) })).warnings).toEqual(expected);
    expect((await admit({ object: perUser(1), oldObject: perUser(1) })).warnings).toBeUndefined();
  });

  it('has its error messages truncated to fit the API server and a terminal, with a count of those omitted', async () => {
    const { warnings = [] } = await admit({ object: perUser(32) });
    expect(warnings.join('').length).toBeLessThan(4_096);
    expect(warnings.at(-1)).toBe(`and ${33 - warnings.length} more: run flyball check to see them all`);
    const tools = Array.from({ length: 99 }, () => '{}');
    const { problem = '' } = await admit({ object: { ...policy(1), spec: { restrictedTools: tools } } });
    expect(problem.length).toBeLessThan(4_096);
    expect(problem).toMatch(/\n- and \d+ more: run flyball check to see them all$/);
  });
});

describe('recording the author of a policy deletion', () => {
  const request = { operation: 'DELETE', oldObject: policy(1) } as const;
  it('keeps the author until the deletion is published, and records nothing for a dry run', async () => {
    await admit({ ...request, dryRun: true });
    expect((await deletions.authors()).size).toBe(0);
    await admit(request);
    expect([...(await deletions.authors())]).toEqual([[ID, 'bob']]);
    clock.skip(3_700_000);
    await deletions.note('RateLimitPolicy/agents/other', 'ann', clock.wallMs());
    expect([...(await deletions.authors()).keys()]).toEqual(['RateLimitPolicy/agents/other']);
  });

  it('records nothing for nonexistent policies', async () => {
    const metadata = { namespace: 'agents', name: 'made-up' };
    await admit({ ...request, oldObject: { ...policy(1), metadata } });
    expect((await deletions.authors()).size).toBe(0);
  });

  it('does not block a deletion while the store hangs', async () => {
    expect(await admit(request, { note: () => new Promise(() => undefined) })).toEqual({});
  });

  it('does not block a deletion while the store is unavailable', async () => {
    const note = () => Promise.reject(new Problem('UNAVAILABLE', 'etcd does not answer'));
    expect(await admit(request, { note })).toEqual({});
  });
});

it('accepts a policy whose names match nothing in the cluster, with a warning for each', async () => {
  const object = { ...policy(1), spec: specOf({ limit: 1, window: '1m' }, { match: { agents: ['boat'] } }) };
  expect(await admit({ object })).toEqual({ patch: expect.anything(), warnings: ['no boat'] });
});
