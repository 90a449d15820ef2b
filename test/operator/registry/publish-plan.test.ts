import { expect, it } from 'vitest';
import { type PublishView, planPublishing } from '../../../operator/registry/publisher.ts';

const VIEW: PublishView = { own: 'new', active: 'old', isEdited: false, others: [], isVouched: false };

it.each<[string, Partial<PublishView>, string]>([
  ['are the active ones', { own: 'old' }, 'in-force'],
  ['are the first', { active: undefined, isVouched: true }, 'publish'],
  ['were edited while the replica ran', { isEdited: true, isVouched: true, others: ['old'] }, 'publish'],
  ['were changed while nobody ran', {}, 'publish'],
  [
    'were changed at every replica, one after the other',
    { isVouched: true, others: ['new', 'new'] },
    'publish',
  ],
  ['differ from those of another replica, which are active', { isVouched: true, others: ['old'] }, 'differs'],
  ['differed from those of a replica that is gone now', { isVouched: true }, 'differs'],
  ['are not those of every other replica', { isVouched: true, others: ['new', 'third'] }, 'differs'],
])('policies of a directory that %s', (_why, view, plan) => {
  expect(planPublishing({ ...VIEW, ...view })).toBe(plan);
});
