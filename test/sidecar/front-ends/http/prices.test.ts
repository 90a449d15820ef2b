import { expect, it, onTestFinished } from 'vitest';
import { renderUsageTable } from '../../../../cli/terminal/usage-table.ts';
import { createProvider } from '../../../../examples/provider/provider.ts';
import type { UnpricedModels } from '../../../../sidecar/protocol/meter/prices.ts';
import { PROVIDERS } from '../../../../sidecar/protocol/providers.ts';
import { policyOf, startGoverned } from '../../governed.ts';
import { askChat, chatBody } from './chat.ts';

const POLICIES = policyOf(['{name: calls, unit: Requests, rates: [{limit: 100, window: 1h}]}']);

/** The cost in micro-dollars of one call to a local upstream, with these hosts treated as regional. */
async function spendWith(regionalHosts: RegExp): Promise<number> {
  const providers = PROVIDERS.map((provider) => ({ ...provider, regionalHosts }));
  const governed = await startGoverned({ policies: POLICIES, providers });
  try {
    await askChat(governed, chatBody({ model: 'gpt-5.4' }));
    return governed.sidecar.usage()[0]?.spendMicros ?? 0;
  } finally {
    await governed.close();
  }
}

it("a call to a regional host incurs the model's regional surcharge", async () => {
  const [regional, global] = [await spendWith(/^127\.0\.0\.1$/), await spendWith(/^eu\./)];
  expect(global).toBeGreaterThan(0);
  expect(Math.abs(regional - 1.1 * global)).toBeLessThan(2);
});

it.each([
  ['api.openai.com', false],
  ['eu.api.openai.com', true],
  ['eu.api.openai.com.example', false],
])('classifies the OpenAI host %s (regional: %s)', (host, isRegional) => {
  expect(PROVIDERS.find(({ name }) => name === 'openai')?.regionalHosts?.test(host)).toBe(isRegional);
});

it.each<[string, UnpricedModels, number]>([
  ['gpt-99-sol', 'newest', 200],
  ['gpt-99-sol', 'deny', 403],
  ['llama4', 'family', 403],
])(
  'under a USD limit, a call to %s with unpricedModels=%s returns %d',
  async (model, unpricedModels, status) => {
    const policies = policyOf(['{name: dollars, unit: USD, rates: [{limit: "10.00", window: 1h}]}']);
    const governed = await startGoverned({ policies, settings: { unpricedModels } });
    try {
      const outcome = await askChat(governed, chatBody({ model }));
      expect(outcome.status).toBe(status);
      if (status === 403) expect(outcome.text).toMatch(new RegExp(`the model .*${model}.*--prices`));
    } finally {
      await governed.close();
    }
  },
);

it("marks a plan's dollars as a list-price equivalent, whatever the name of its upstream", async () => {
  const plan = await createProvider({});
  onTestFinished(() => plan.close());
  const url = Object.assign(new URL(plan.url), { api: 'kimi-code-plan-cn' });
  const governed = await startGoverned({
    policies: POLICIES,
    settings: { upstreams: new Map([['work', url]]) },
  });
  onTestFinished(() => governed.close());
  await askChat({ openaiBaseUrl: `${governed.url}/upstream/work/v1` }, chatBody({ model: 'k3' }));
  expect(renderUsageTable(governed.sidecar.usage())).toContain(
    'at kimi-code-plan-cn is a list-price equivalent: your plan may cover',
  );
  // Kimi bills extra usage at the same endpoint, so the address does not prove that the plan paid.
  expect(governed.sidecar.usage()[0]?.subscriptionMicros ?? 0).toBe(0);
});
