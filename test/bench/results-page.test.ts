import { expect, it } from 'vitest';
import { renderResultsPage } from '../../bench/results-page.ts';

it("a gateway's ratios do not widen the range of a sidecar's turn", () => {
  const lines = [
    'ratio turn_messages_cpu_vs_fastest_counting 0.54',
    'ratio turn_chat_cpu_vs_fastest_counting 0.35',
    'ratio turn_messages_gateway_cpu_vs_fastest_counting 0.86',
  ];
  const page = renderResultsPage([{ name: 'turn', machine: 'a laptop', lines }]);
  expect(page).toContain('that counts tokens | 0.35 to 0.54 |');
  expect(page).toContain('with Flyball as a gateway | 0.86 |');
});
