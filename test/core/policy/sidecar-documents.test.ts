// `make upgrade-test` sends these documents to sidecars of the released version.

import { expect, it } from 'vitest';
import { ACTIONS } from '../../../core/action/actions.ts';
import { LastGoodPolicies } from '../../../core/policy/last-good-policies.ts';
import { type OldestSidecar, toSidecarDocuments } from '../../../core/policy/sidecar-documents.ts';
import { runToCompletion } from '../../../lib/runtime/slices.ts';
import { withLimit, withSpec, writtenLimit } from './policies.ts';

const send = (document: object, oldest?: OldestSidecar) =>
  toSidecarDocuments(JSON.stringify(document), oldest);

function read(documents: readonly string[]) {
  const load = runToCompletion(new LastGoodPolicies().read(1, documents));
  if (load.kind === 'broken') throw new Error('no document can be read');
  return load;
}

it.each([
  ['no new field', withSpec({})],
  ['new field names used in other places', withSpec({ restrictedTools: ['scope', 'overrides', 'tag:keys'] })],
  ['custom keys', withLimit({ per: ['label:team'] })],
  ['an action of 0.7', withSpec({ restrictedTools: ['action:Publish'], planCeilingPercent: 70 })],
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
])('a rule for all tools is sent with governAgentTools, whose default is Named in 0.7: %#', (document) => {
  const agentToolsIn = (sent: object) => read(send(sent)).policies[0]?.agentTools;
  expect(agentToolsIn(document)).toBe('All');
  const { spec } = document as { spec: object };
  expect(agentToolsIn({ ...document, spec: { ...spec, governAgentTools: 'Named' } })).toBe('Named');
});

it.each(['Cluster', 'AllClusters'])(
  'the budget scope %s is stripped before the policy is sent to sidecars',
  (scope) => {
    const budget = { limit: 5, period: 'Day' };
    expect(send(withLimit({ rates: undefined, budget: { ...budget, scope } }))).toEqual(
      send(withLimit({ rates: undefined, budget })),
    );
  },
);

/** A sidecar that lacks the action Publish, a field that only refines a rule, and a field that is a rule. */
const OLDER: OldestSidecar = {
  actions: ACTIONS.filter((action) => action !== 'Publish'),
  newerFields: [
    { isIn: (spec) => 'uncountedToolCalls' in spec, remove: ({ uncountedToolCalls: _, ...spec }) => spec },
    { isIn: (spec) => 'planCeilingPercent' in spec },
  ],
};

const readAsOlder = (sent: readonly string[]) =>
  read(sent.map((text) => text.replaceAll(/publish|uncountedToolCalls|planCeilingPercent/gi, 'Later')));

it.each([
  [{ uncountedToolCalls: 'Allow' }, 'own'],
  [{ planCeilingPercent: 70 }, 'upgrade-the-sidecar'],
  [{ planCeilingPercent: 70, uncountedToolCalls: 'Allow' }, 'upgrade-the-sidecar'],
  [{ restrictedTools: ['action:Publish'] }, 'upgrade-the-sidecar'],
  [{ requireApproval: [{ tools: ['action:Push', 'ACTION:publish'] }] }, 'upgrade-the-sidecar'],
])('only a sidecar that cannot read %j falls back to the limit %s, for the same agents', (fields, name) => {
  const document = withSpec({
    ...fields,
    selector: { matchLabels: { a: 'b' } },
    limits: [writtenLimit({ name: 'own' })],
  });
  const sent = send(document, OLDER);
  const current = read(sent);
  expect(current.policies).toEqual(read([JSON.stringify(document)]).policies);
  expect(current.unread).toBeUndefined();
  expect(readAsOlder(sent)).toMatchObject({
    policies: [{ selector: current.policies[0]?.selector, limits: [{ name }] }],
    unread: expect.any(Array),
  });
});

it.each([{ mode: 'Shadow', planCeilingPercent: 70 }, { restrictedTools: ['action:Push'] }])(
  'a policy with %j needs no fallback',
  (spec) => {
    expect(send(withSpec(spec), OLDER)).toEqual([JSON.stringify(withSpec(spec))]);
  },
);

it('a sidecar of 0.7 enforces a policy without its denialMessage', () => {
  const sent = send(withSpec({ denialMessage: 'Sorry.' }));
  expect(read(sent).policies).toMatchObject([{ denialMessage: 'Sorry.' }]);
  expect(sent[1]).toBe(JSON.stringify(withSpec({})));
});

it('a sidecar of 0.7 holds the calls of a rule with defer', () => {
  const sent = send(withSpec({ requireApproval: [{ tools: ['refund'], defer: true }] }));
  expect(read(sent).policies).toMatchObject([{ requireApproval: [{ defer: true }] }]);
  expect(sent[1]).toBe(JSON.stringify(withSpec({ requireApproval: [{ tools: ['refund'] }] })));
});
