import { expect, it } from 'vitest';
import { type PublishView, planPublishing } from '../../../operator/registry/publisher.ts';

const VIEW: PublishView = { own: 'new', active: 'old', isEdited: false, others: [], isVouched: false };

it.each<[string, Partial<PublishView>, string]>([
  ['are the active ones', { own: 'old' }, 'in-force'],
  ['are the first to be published', { active: undefined, isVouched: true }, 'publish'],
  [
    'were edited while the replica was running',
    { isEdited: true, isVouched: true, others: ['old'] },
    'publish',
  ],
  ['were changed while no replica was running', {}, 'publish'],
  ['were changed on every replica in turn', { isVouched: true, others: ['new', 'new'] }, 'publish'],
  ["differ from another replica's active policies", { isVouched: true, others: ['old'] }, 'differs'],
  ['differed from those of a replica that has left', { isVouched: true }, 'differs'],
  ['differ from those of some other replica', { isVouched: true, others: ['new', 'third'] }, 'differs'],
])("chooses the publish plan when a folder's policies %s", (_why, view, plan) => {
  expect(planPublishing({ ...VIEW, ...view })).toBe(plan);
});
