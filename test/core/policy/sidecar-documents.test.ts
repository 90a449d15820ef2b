// `make upgrade-test` sends these documents to sidecars of the released version.

import { expect, it } from 'vitest';
import { LastGoodPolicies } from '../../../core/policy/last-good-policies.ts';
import { toSidecarDocuments } from '../../../core/policy/sidecar-documents.ts';
import { runToCompletion } from '../../../lib/runtime/slices.ts';
import { withLimit, withSpec, writtenLimit } from './policies.ts';

const send = (document: object) => toSidecarDocuments(JSON.stringify(document));

function read(documents: readonly string[]) {
  const load = runToCompletion(new LastGoodPolicies().read(1, documents));
  if (load.kind === 'broken') throw new Error('no document can be read');
  return load;
}

it.each([
  ['no new field', withSpec({})],
  ['new field names used in other places', withSpec({ restrictedTools: ['scope', 'overrides', 'tag:keys'] })],
  ['new fields that are only in Shadow mode', withLimit({ per: ['label:team'], mode: 'Shadow' })],
])('a policy with %s is sent unchanged', (_, document) => {
  expect(send(document)).toEqual([JSON.stringify(document)]);
});

it.each([
  withSpec({ allowedTools: ['Read'] }),
  withSpec({ restrictedTools: ['*'] }),
  withSpec({ requireApproval: [{ tools: ['?*'] }] }),
  withLimit({ unit: 'ToolCalls' }),
  withLimit({ per: ['tool'] }),
  withLimit({ match: { kinds: ['Tool'] } }),
])('a rule for all tools is sent with governAgentTools, whose default is Named in older sidecars: %#', (document) => {
  const agentToolsIn = (sent: object) => read(send(sent)).policies[0]?.agentTools;
  expect(agentToolsIn(document)).toBe('All');
  const { spec } = document as { spec: object };
  expect(agentToolsIn({ ...document, spec: { ...spec, governAgentTools: 'Named' } })).toBe('Named');
});

it.each([
  'Cluster',
  'AllClusters',
])('the budget scope %s is stripped before the policy is sent to sidecars', (scope) => {
  const budget = { limit: 5, period: 'Day' };
  expect(send(withLimit({ rates: undefined, budget: { ...budget, scope } }))).toEqual(
    send(withLimit({ rates: undefined, budget })),
  );
});

it('a sidecar that cannot read tellModelAtPercent still enforces the budget, and reports the field', () => {
  const budget = { limit: 5, period: 'Day' };
  const [own = '', ...rest] = send(
    withLimit({ rates: undefined, budget: { ...budget, tellModelAtPercent: 90 } }),
  );
  expect(read([own, ...rest]).policies[0]?.limits[0]?.tellModelAtPercent).toBe(90);
  expect(read([own.replace('tellModel', 'later'), ...rest])).toMatchObject({
    policies: read(send(withLimit({ rates: undefined, budget }))).policies,
    unread: expect.any(Array),
  });
});

it('a sidecar that cannot read assumeMaxCost keeps the rest of the budget', () => {
  const budget = { limit: 5, period: 'Day', tellModelAtPercent: 90 };
  const limit = { unit: 'TotalTokens', rates: undefined, budget };
  const sent = send(withLimit({ ...limit, budget: { ...budget, assumeMaxCost: 'Always' } }));
  expect(read(sent).policies[0]?.limits[0]?.assumeMaxCost).toBe('Always');
  const unreadable = sent.map((text) => text.replace('assumeMaxCost', 'later'));
  expect(read(unreadable).policies).toEqual(read(send(withLimit(limit))).policies);
});

it.each([
  { per: ['label:team'] },
  { per: ['user'], overrides: [{ key: { user: 'ann' }, limit: 1 }] },
  { match: { keys: { 'claim:team': ['a'] } } },
  { match: { when: 'call.keys["\\x74ag:a"] == ""' } },
])("a policy with %j makes only those sidecars that are too old to parse it deny the selected agents' calls", (fields) => {
  const selectors = { selector: { matchLabels: { a: 'b' } }, namespaceSelector: { matchLabels: { c: 'd' } } };
  const [own = '', ...rest] = send({
    ...withSpec({ ...selectors, mode: 'Shadow', limits: [writtenLimit({ ...fields, mode: 'Enforce' })] }),
    kind: 'ClusterRateLimitPolicy',
    metadata: { name: 'company' },
  });
  const current = read([own, ...rest]);
  expect(current).toEqual(read([own]));
  const { name, selector, namespaceSelector } = current.policies[0] ?? {};
  const limits = [
    { name: 'upgrade-the-sidecar', mode: 'Enforce', match: {}, bound: { rates: [{ limit: 0 }] } },
  ];
  expect(read([own.replace('"unit"', '"later"'), ...rest])).toMatchObject({
    policies: [{ name, selector, namespaceSelector, limits }],
    unread: expect.any(Array),
  });
});

it.each([
  ['Enforce', 'upgrade-the-sidecar'],
  ['Shadow', 'own'],
])('a sidecar that is too old for a plan ceiling in mode %s gets the limit %s', (mode, name) => {
  const limits = [writtenLimit({ name: 'own', mode: 'Enforce' })];
  const sent = send(withSpec({ mode, planCeilingPercent: 70, limits }));
  expect(read(sent).policies).toMatchObject([{ planCeilingPercent: 70 }]);
  expect(read(sent.map((text) => text.replace('planCeilingPercent', 'later'))).policies).toMatchObject([
    { limits: [{ name }] },
  ]);
});

it('a sidecar that is too old for uncountedToolCalls gets the policy without it', () => {
  const sent = send(withSpec({ uncountedToolCalls: 'Allow', limits: [writtenLimit({ name: 'own' })] }));
  expect(read(sent).policies).toMatchObject([{ uncountedToolCalls: 'Allow' }]);
  expect(read(sent.map((text) => text.replace('uncountedToolCalls', 'later'))).policies).toMatchObject([
    { limits: [{ name: 'own' }] },
  ]);
});

it.each([
  { restrictedTools: ['action:Publish'] },
  { requireApproval: [{ tools: ['action:Push', 'ACTION:publish'] }] },
  { limits: [writtenLimit({ unit: 'ToolCalls', match: { tools: ['action:Publish'] } })] },
])('a sidecar that does not know the action in %j denies calls, and does not skip the rule', (spec) => {
  const sent = send(withSpec(spec));
  const { agentTools } = read(sent).policies[0] ?? {};
  expect(read(sent).policies).toEqual(
    read([JSON.stringify(withSpec({ ...spec, knownDomains: [], governAgentTools: agentTools }))]).policies,
  );
  expect(read(sent).unread).toBeUndefined();
  expect(read(sent.map((text) => text.replaceAll(/publish/gi, 'Later')))).toMatchObject({
    policies: [{ limits: [{ name: 'upgrade-the-sidecar' }] }],
    unread: expect.any(Array),
  });
});

it.each([
  'call.isUnrequestedWrite',
  'call["isUnrequestedWrite"]',
  '(call).deletesOnlyScratchFiles',
])('a sidecar that does not know the condition %s denies calls', (when) => {
  const sent = send(withSpec({ requireApproval: [{ tools: ['*'], when }] }));
  expect(read(sent.map((text) => text.replace(/isUnrequested|deletesOnly/, 'later'))).policies).toMatchObject(
    [{ limits: [{ name: 'upgrade-the-sidecar' }] }],
  );
});
