import { expect, it } from 'vitest';
import { LastGoodPolicies } from '../../../core/policy/last-good-policies.ts';
import { runToCompletion } from '../../../lib/runtime/slices.ts';
import { withSpec } from './policies.ts';

const selector = { matchLabels: { app: 'billing' } };
const UNREADABLE = withSpec({ selector, fieldOfNextYear: true });

function read(...revisions: object[]) {
  const policies = new LastGoodPolicies({ deniesUnread: true });
  return revisions
    .map((document, at) => runToCompletion(policies.read(at + 1, [JSON.stringify(document)])))
    .at(-1);
}

it('a policy that was never readable denies the agents that it selects, and is still reported', () => {
  const readable = read(withSpec({ selector }));
  expect(read(UNREADABLE)).toMatchObject({
    policies: [
      {
        selector: readable?.kind === 'loaded' && readable.policies[0]?.selector,
        limits: [{ name: 'upgrade-the-sidecar' }],
      },
    ],
    documents: [],
    unread: [{ path: 'spec.fieldOfNextYear' }],
  });
});

it('it denies all agents in its scope if its selector is unreadable too', () => {
  const all = read(withSpec({}));
  expect(read(withSpec({ selector: { matchFields: {} } }))).toMatchObject({
    policies: [
      {
        selector: all?.kind === 'loaded' && all.policies[0]?.selector,
        limits: [{ name: 'upgrade-the-sidecar' }],
      },
    ],
  });
});

it('an earlier readable version stays active instead', () => {
  const load = read(withSpec({ selector, restrictedTools: ['bash'] }), UNREADABLE);
  expect(load).toMatchObject({ policies: [{ restrictedTools: ['bash'] }] });
});

it('a policy in Shadow mode gets no stand-in', () => {
  expect(read(withSpec({ mode: 'Shadow', fieldOfNextYear: true }))?.kind).toBe('broken');
});
