import { expect, it } from 'vitest';
import { withSpentToday } from '../../../cli/history/spent-today.ts';

it('agents with the same name are distinguished by namespace', () => {
  const spent = { spendMicros: 1_000_000, guessedMicros: 0 };
  const agents = ['team-a', 'team-b', 'default'].map((namespace) => ({ namespace, agent: 'calm', ...spent }));
  const [line] = withSpentToday([''], { calls: 3, agents, spendMicros: 3_000_000, guessedMicros: 0 });
  expect(line).toBe('Spent today: $3.00; top spenders: team-a/calm $1.00, team-b/calm $1.00, calm $1.00');
});
