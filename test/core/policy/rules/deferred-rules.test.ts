import { expect, it } from 'vitest';
import { parsePolicy } from '../../../../core/policy/parse.ts';
import { placesOf, withSpec } from '../policies.ts';

const parse = (rule: object) => parsePolicy(withSpec({ requireApproval: [rule] }));

it.each([
  [{ tools: ['refund', 'action:Push'] }, 'tools[1]'],
  [{ tools: ['refund'], when: 'call.model == "gpt-5"' }, 'when'],
  [{ tools: ['refund'], when: 'call.upstream == "openai"' }, 'when'],
  [{ tools: ['*'] }, 'tools[0]'],
  [{ tools: ['mail'], when: 'call.hasUnknownAddress' }, 'when'],
  [{ tools: ['mail'], when: 'call.args.n > 1 || call.isUnrequestedWrite' }, 'when'],
])('%j cannot be deferred, because only a model call shows what it needs', (rule, place) => {
  expect(placesOf(parse({ ...rule, defer: true }))).toEqual([`spec.requireApproval[0].${place}`]);
  expect(parse({ ...rule, defer: false }).kind).toBe('valid');
});

it('named tools can be deferred by their arguments', () => {
  expect(parse({ tools: ['refund_*'], when: 'call.args.amount > 100', defer: true }).kind).toBe('valid');
});
