import { expect, it } from 'vitest';
import { parsePolicyFiles } from '../../../cli/policy/policy-yaml.ts';
import { namesAgent } from '../../../core/policy/named-agent.ts';
import { policyOf } from '../../sidecar/governed.ts';

const limit = (match = '{}'): string => `{name: calls, match: ${match}, unit: Concurrency, max: 1}`;

it.each([
  [limit('{agents: ["py*"]}'), '', true],
  [limit(`{when: 'call.agent != "python"'}`), '', true],
  [limit(`{when: "call.agent.startsWith('py')"}`), '', true],
  [limit(), '  stops: [{agent: python}]', true],
  [limit(), '  selector: {matchLabels: {app: python}}', true],
  [limit(), `  restrictedCalls: [{tools: [a], when: 'call.agent in ["b", "python"]'}]`, true],
  [limit(), `  requireApproval: [{tools: [a], when: 'call.agent == "python"'}]`, true],
  [limit('{agents: ["*", review]}'), '', false],
  [limit(`{tools: [python], when: 'call.user == "python"'}`), '', false],
])('detects whether a policy with %s %s refers to the agent "python": %s', (written, rest, expected) => {
  const load = parsePolicyFiles([{ name: 'p.yaml', text: policyOf([written], rest) }], 'new');
  expect(load.kind === 'loaded' ? load.policies.map((policy) => namesAgent(policy, 'python')) : load).toEqual(
    [expected],
  );
});
