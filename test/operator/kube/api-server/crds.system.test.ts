// Policy validation on a real API server, both by the CRD schema and by the operator's webhook.

import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { isMap, mapOf } from '../../../../core/common/plain-value.ts';
import { crdOf } from '../../../../core/policy/crd/crd.ts';
import { parsePolicy } from '../../../../core/policy/parse.ts';
import type { AdmissionServer } from '../../../../operator/kube/admission/admission-server.ts';
import { BAD_POLICIES } from '../../../core/policy/bad-policies.ts';
import { toJson } from '../../../core/policy/mutated-policies.ts';
import { problemsOf, withLimit, withSpec, withTop, writtenLimit } from '../../../core/policy/policies.ts';
import { writtenPolicies } from '../../../core/policy/written-policies.ts';
import { createFolder } from '../../../folder.ts';
import { until } from '../../../sidecar/until.ts';
import { type ApiAnswer, type ApiServer, startApiServer, untilCrdsEstablished } from './api-server.ts';
import { startWebhook } from './webhooks.ts';

const EXAMPLES = new URL('../../../../examples/policies/', import.meta.url);
const CRDS = fileURLToPath(new URL('../../../../crds/', import.meta.url));
const POLICIES = '/apis/flyball.dev/v1alpha1/namespaces/agents/ratelimitpolicies';

/** The collection that a document belongs to. */
function pathOf(document: unknown): string {
  const isCluster = mapOf(document).kind === 'ClusterRateLimitPolicy';
  return `/apis/flyball.dev/v1alpha1/${isCluster ? 'clusterratelimitpolicies' : 'namespaces/agents/ratelimitpolicies'}`;
}

/** Moves a random policy into the only existing namespace. */
function inAgents(document: unknown): unknown {
  if (!isMap(document) || !isMap(document.metadata) || document.kind !== 'RateLimitPolicy') return document;
  return { ...document, metadata: { ...document.metadata, namespace: 'agents' } };
}

/** Sorts selector labels as the API server does. */
function sortLabels(document: unknown): unknown {
  const sort = (map: object): object =>
    Object.fromEntries(Object.entries(map).sort(([a], [b]) => (a < b ? -1 : 1)));
  return JSON.parse(JSON.stringify(document, (key, value) => (key === 'matchLabels' ? sort(value) : value)));
}

/** A spec that the schema accepts and the parser rejects. */
const WRONG = mapOf(withLimit({ rates: [{ limit: 5, window: '0s' }] })).spec;

/** Each policy has a misspelled or misplaced field, in the map at this path. */
const MISSPELLED: readonly [path: string, document: unknown, hint: string][] = [
  ['spec', withSpec({ restrictedTool: ['delete_*'] }), 'did you mean restrictedTools?'],
  ['spec.limits[0]', withLimit({ warnsAt: [50] }), 'did you mean warnAt?'],
  ['spec.limits[0].match', withLimit({ match: { model: ['gpt-*'] } }), 'did you mean models?'],
  ['spec.stops[0]', withSpec({ stops: [{ agent: 'a', usr: 'ann' }] }), 'did you mean user?'],
  ['<nil>', withTop({ restrictedTools: ['delete_*'] }), 'restrictedTools belongs in spec'],
];

describe('an API server', () => {
  let server: ApiServer;
  let webhook: AdmissionServer | undefined;

  /** Returns the object that the server would store, or its reason for rejecting the document. */
  const submit = (document: unknown): Promise<ApiAnswer> =>
    server.call({
      method: 'POST',
      path: `${pathOf(document)}?dryRun=All&fieldValidation=Strict`,
      body: document,
    });

  /** Like `submit`, but without strict validation, as Helm sends it. */
  const submitAsHelm = (document: unknown): Promise<ApiAnswer> =>
    server.call({ method: 'POST', path: `${pathOf(document)}?dryRun=All`, body: document });

  beforeAll(async () => {
    server = await startApiServer();
    server.kubectl('apply', '--server-side', '-f', CRDS);
    await untilCrdsEstablished(server);
    server.kubectl('create', 'namespace', 'agents');
  });
  afterAll(async () => {
    await server?.stop();
    await webhook?.close(0);
  });

  it.each<[string, unknown, string]>([
    ['a pattern', withLimit({ name: 'Calls' }), 'spec.limits[0].name in body should match'],
    ['a range', withLimit({ warnAt: [0] }), 'spec.limits[0].warnAt[0] in body should be greater than'],
    ['mutually exclusive fields', withLimit({ max: 1 }), 'must validate one and only one schema (oneOf)'],
    [
      'a unit',
      withLimit({ rates: undefined, max: 1 }),
      'max is required with unit Concurrency, and may not be set with any other unit',
    ],
    [
      'a wait',
      withLimit({ onLimit: { action: 'Deny', maxWait: '1s' } }),
      'maxWait may only be set with action Hold',
    ],
    [
      'a period',
      withLimit({ rates: undefined, budget: { limit: 5, period: 'Total', timeZone: 'UTC' } }),
      'timeZone has no effect with period Total',
    ],
    [
      'a selector',
      withSpec({ selector: { matchExpressions: [{ key: 'app', operator: 'In', values: [] }] } }),
      'values must be non-empty with operator In or NotIn',
    ],
    ['a label', withSpec({ selector: { matchLabels: { 'a b': 'x' } } }), 'each key must be a label key'],
    ['a key part', withLimit({ per: ['team'] }), 'spec.limits[0].per[0] in body should match'],
    ['a custom key part', withLimit({ match: { keys: { team: ['a'] } } }), 'each key must be label:NAME'],
  ])('validates %s without the operator', async (_what, document, words) => {
    const { status, body } = await submit(document);
    expect({ status, message: body.message }).toEqual({
      status: 422,
      message: expect.stringContaining(words),
    });
  });

  it.each([
    ['None', 201],
    ['Off', 201],
    [false, 201],
    [true, 422],
    ['Stop', 422],
  ])('responds to a policy with the anomaly action %j with status %i', async (action, status) => {
    expect(await submit(withSpec({ anomaly: { action } }))).toMatchObject({ status });
  });

  it.each(MISSPELLED)('rejects an unknown field in %s without the operator', async (path, document) => {
    const { status, body } = await submitAsHelm(document);
    expect(status).toBe(422);
    expect(body.message).toContain(`${path}: Invalid value`);
    expect(body.message).toContain('has an unknown field: valid fields are');
  });

  it('keeps a policy whose unknown field an earlier CRD dropped', async () => {
    const isNew = (key: string, value: unknown): boolean =>
      key === 'x-kubernetes-validations' ||
      (key === 'x-kubernetes-preserve-unknown-fields' && value === true);
    const earlier = JSON.stringify(
      crdOf('RateLimitPolicy'),
      function (this: Record<string, unknown>, key, value) {
        return this.type === 'object' && isNew(key, value) ? undefined : value;
      },
    );
    const fixed = JSON.stringify({
      ...mapOf(withSpec({ restrictedTools: ['delete_*'] })),
      metadata: { name: 'pruned' },
    });
    const folder = createFolder({ 'earlier.json': earlier, 'fixed.json': fixed });
    onTestFinished(folder.remove);
    const body = { ...mapOf(withSpec({ restrictedTool: ['delete_*'] })), metadata: { name: 'pruned' } };
    const install = (file: string, wanted: number) => {
      server.kubectl('apply', '--server-side', '-f', file);
      return until(
        () => submitAsHelm(body),
        ({ status }) => status === wanted,
      );
    };
    await install(folder.pathOf('earlier.json'), 201);
    await server.call({ method: 'POST', path: POLICIES, body });
    await install(CRDS, 422);
    const { status, body: stored } = await server.call({
      method: 'PATCH',
      path: `${POLICIES}/pruned`,
      body: { spec: { mode: 'Shadow' } },
      contentType: 'application/merge-patch+json',
    });
    expect([status, parsePolicy(stored, 'stored').kind]).toEqual([200, 'valid']);
    const written = await server.call({
      method: 'PATCH',
      path: `${POLICIES}/pruned/status`,
      body: { status: { observedGeneration: 2 } },
      contentType: 'application/merge-patch+json',
    });
    expect(written.status).toBe(200);
    const apply = (...flags: string[]) =>
      server.kubectl('apply', '--namespace', 'agents', '-f', folder.pathOf('fixed.json'), ...flags);
    expect(apply()).toContain('pruned configured');
    expect(apply('--server-side')).toContain('pruned serverside-applied');
  });

  it('gives a new policy a status that kstatus does not treat as ready', async () => {
    const { body } = await submit(withSpec({}));
    expect(body).toMatchObject({ metadata: { generation: 1 }, status: { observedGeneration: -1 } });
  });

  it('stores policies that pass the CRD schema while no operator is available', async () => {
    expect(await submit(withTop({ spec: WRONG }))).toMatchObject({ status: 201 });
  });

  describe('with an operator', () => {
    beforeAll(async () => {
      const stored = withTop({ metadata: { name: 'wrong' }, spec: WRONG });
      await server.call({ method: 'POST', path: POLICIES, body: stored });
      webhook = await startWebhook(server);
      // Until the webhook is active, the status is 409 because the policy exists.
      await until(
        () => submit(stored),
        ({ status }) => status === 400,
      );
    });

    it("rejects what the parser rejects, with the parser's message", async () => {
      // The API server drops empty fields before calling the webhook.
      const rows = BAD_POLICIES.filter(
        ([, document, path]) => path.startsWith('spec') && !JSON.stringify(document).includes(':null'),
      );
      const answers = await Promise.all(rows.map(([, document]) => submit(document)));
      for (const [at, [rule, document]] of rows.entries()) {
        const said = String(answers[at]?.body.message);
        // Strict validation itself rejects the fields of a map that takes the place of another type.
        if (said.includes('strict decoding error: unknown field')) continue;
        for (const { path, message } of problemsOf(parsePolicy(document))) {
          expect(said, rule).toContain(path);
          expect(said, rule).toContain(message);
        }
      }
    });

    it.each(MISSPELLED)('rejects an unknown field in %s with a suggestion', async (_, document, hint) => {
      expect((await submitAsHelm(document)).body.message).toContain(hint);
    });

    it('warns about a misspelled action prefix', async () => {
      const { status, warnings } = await submitAsHelm(withSpec({ restrictedTools: ['acton:Push'] }));
      expect([status, warnings]).toEqual([
        201,
        expect.stringContaining('for the action, use \\"action:Push'),
      ]);
    });

    it('allows an invalid stored policy to be labelled, fixed and deleted', async () => {
      const path = `${POLICIES}/wrong`;
      const patch = (body: object) =>
        server.call({ method: 'PATCH', path, body, contentType: 'application/merge-patch+json' });
      expect(await patch({ metadata: { labels: { team: 'a' } } })).toMatchObject({ status: 200 });
      expect(await patch({ spec: { mode: 'Shadow' } })).toMatchObject({ status: 400 });
      expect(await patch({ spec: withSpec({}).spec })).toMatchObject({ status: 200 });
      expect(await server.call({ method: 'DELETE', path })).toMatchObject({ status: 200 });
    });

    it("returns the parser's warnings untruncated", async () => {
      const limits = Array.from({ length: 32 }, (_, n) => writtenLimit({ name: `n${n}`, per: ['user'] }));
      const { status, warnings } = await submit(withSpec({ limits }));
      expect(status).toBe(201);
      expect(warnings).toMatch(
        /spec\.limits\[0\]\.per counts each user separately.* more: run flyball check to see them all"$/,
      );
    });

    it.each(readdirSync(EXAMPLES))(
      'accepts examples/policies/%s and returns a policy that still parses',
      async (file) => {
        for (const document of parseAllDocuments(readFileSync(new URL(file, EXAMPLES), 'utf8'))) {
          const body: unknown = document.toJS();
          const { status, body: stored } = await server.call({
            method: 'PATCH',
            path: `${pathOf(body)}/${mapOf(mapOf(body).metadata).name}?fieldManager=test&fieldValidation=Strict`,
            body,
            contentType: 'application/apply-patch+yaml',
          });
          expect({ status, stored }).toMatchObject({
            status: 201,
            stored: { metadata: { managedFields: [{}] } },
          });
          expect(parsePolicy(stored)).toMatchObject({ ...parsePolicy(body), kind: 'valid', policy: {} });
        }
      },
    );

    it('accepts every valid policy and preserves its meaning', async () => {
      await fc.assert(
        fc.property(writtenPolicies, async ({ raw }) => {
          const document = inAgents(toJson(raw));
          const { status, body } = await submit(document);
          expect({ status, message: body.message }).toEqual({ status: 201 });
          expect(parsePolicy(body)).toEqual(parsePolicy(sortLabels(document)));
        }),
        { numRuns: 100, endOnFailure: true },
      );
    });

    it('accepts the largest policy within the validation cost budget', async () => {
      const globs = Array.from({ length: 32 }, (_, n) => `${n}${'x'.repeat(126)}`);
      const rates = [1, 2, 3, 4].map((n) => ({ limit: '100k', window: `${n}h`, burst: '50k', strict: true }));
      const limits = Array.from({ length: 32 }, (_, n) =>
        writtenLimit({ name: `n${n}`, match: { tools: globs, upstreams: globs }, rates, warnAt: [1, 2, 3] }),
      );
      const { status, body } = await submit(
        withSpec({ limits, restrictedTools: globs, allowedTools: globs }),
      );
      expect({ status, message: body.message }).toEqual({ status: 201 });
    });

    it('accepts the maximum number of overrides with the longest keys', async () => {
      const per = Array.from({ length: 8 }, (_, n) => `label:${n}${'x'.repeat(62)}`);
      const key = Object.fromEntries(per.map((part) => [part, 'a']));
      const overrides = Array.from({ length: 32 }, (_, limit) => ({ key, limit }));
      const limits = Array.from({ length: 32 }, (_, n) => writtenLimit({ name: `n${n}`, per, overrides }));
      const { status, body } = await submit(withSpec({ limits }));
      expect({ status, message: body.message }).toEqual({ status: 201 });
    });

    it('supports kubectl explain for policy fields, and shows enforcement in kubectl get', async () => {
      expect(server.kubectl('explain', 'frlp.spec.limits.rates.window')).toContain('from 1s to 744h');
      const metadata = { name: 'shown', namespace: 'agents' };
      const document = withTop({ metadata });
      await server.call({ method: 'POST', path: pathOf(document), body: document });
      const lastTransitionTime = '2026-01-02T03:04:05Z';
      const condition = {
        type: 'Enforced',
        status: 'True',
        reason: 'AllSidecars',
        message: '',
        lastTransitionTime,
      };
      const { status, body } = await server.call({
        method: 'PATCH',
        path: `${pathOf(document)}/shown/status?fieldManager=test&fieldValidation=Strict`,
        contentType: 'application/apply-patch+yaml',
        body: {
          apiVersion: 'flyball.dev/v1alpha1',
          kind: 'RateLimitPolicy',
          metadata,
          status: {
            observedGeneration: 1,
            revision: 7,
            targets: { pods: 3, injected: 3, enforcing: 3 },
            conditions: [condition],
          },
        },
      });
      expect(status).toBe(200);
      expect(parsePolicy(body).kind).toBe('valid');
      const [, row = ''] = server.kubectl('get', 'frlp', '--namespace', 'agents', 'shown').split('\n');
      expect(row.split(/\s+/).slice(0, 4)).toEqual(['shown', 'Enforce', 'True', '3']);
    });
  });
});
