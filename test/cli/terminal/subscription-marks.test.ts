// Each report of a sidecar marks the dollars of the calls on a subscription, and only those.

import { expect, it, onTestFinished } from 'vitest';
import { describeDecision } from '../../../cli/explain/explain.ts';
import { sidecarHistory } from '../../../cli/history/history-source.ts';
import { mergeViews } from '../../../cli/machine/merge-views.ts';
import { topPage } from '../../../cli/machine/top-page.ts';
import { renderJobSummary } from '../../../cli/run/output/job-summary.ts';
import { renderUsageTable } from '../../../cli/terminal/usage-table.ts';
import { toDollars } from '../../../core/call/dollars.ts';
import { call as callTool } from '../../../examples/provider/script/script.ts';
import type { TopView } from '../../../sidecar/observe/views/top-view.ts';
import { EVER } from '../../lib/history/sums.ts';
import { sendCall } from '../../send-call.ts';
import { policyOf, startGoverned } from '../../sidecar/governed.ts';
import { readingOf } from '../../sidecar/steps/subscriptions/plan-provider.ts';
import { until } from '../../sidecar/until.ts';

it('of two calls to Anthropic, only the one with an OAuth token is a list-price equivalent', async () => {
  const governed = await startGoverned({
    provider: { behaviour: { cacheWriteTokens: 4, headers: readingOf('5h', 0.1) } },
    parts: { confirmation: { kind: 'none' } },
    policies: policyOf(['{name: calls, unit: Requests, rates: [{limit: 9, window: 1h}]}']),
  });
  onTestFinished(() => governed.close());
  const { sidecar, url } = governed;
  const call = async (token: string) => {
    const response = await sendCall(
      `${url}/anthropic/v1/messages`,
      '{"model":"claude-sonnet-4-5","max_tokens":50,"messages":[{"role":"user","content":"hi"}]}',
      { 'content-type': 'application/json', authorization: `Bearer ${token}` },
    );
    await response.text();
    const id = response.headers.get('flyball-decision') ?? '';
    const entry = await until(
      () => sidecar.decision(id),
      (found) => found?.settle !== undefined,
    );
    return { ...entry, text: entry && describeDecision(entry) };
  };
  const [plan, key] = [await call('sk-ant-oat01-a'), await call('sk-ant-api03-a')];
  const marked = { subscription: true };
  expect
    .soft(plan)
    .toMatchObject({ decision: marked, settle: marked, text: expect.stringContaining('list-price') });
  expect(JSON.stringify(key)).not.toContain('subscription');

  const subscriptionMicros = plan.settle?.costMicros ?? 0;
  const [usage, dollars] = [sidecar.usage(), toDollars(subscriptionMicros)];
  const sums = [{ subscriptionMicros, spendMicros: 2 * subscriptionMicros }];
  expect.soft(usage).toMatchObject(sums);
  expect
    .soft(await sidecarHistory(new URL(url)).query({ ...EVER, by: [] }))
    .toMatchObject([{ ...sums[0], cacheWriteTokens: 8 }]);
  expect.soft(renderUsageTable(usage)).toContain(`${dollars} at anthropic is a list-price equivalent`);
  expect.soft(renderJobSummary({ usage, remarks: '' })).toContain('at list prices in 2 calls');
  const top = (await (await fetch(`${url}/v1/top`)).json()) as TopView;
  expect.soft(topPage(mergeViews([top])).join()).toContain(`${dollars} is a list-price equivalent`);
});

it("a tool call in a subscription's response has no dollars to mark", async () => {
  const marks: Record<string, unknown> = {};
  const governed = await startGoverned({
    provider: { script: () => [callTool('send_email', {})] },
    parts: { onDecided: ({ call }) => void Object.assign(marks, { [call.kind]: call.isSubscription }) },
    policies: policyOf(
      ['{name: calls, match: {tools: [send_email]}, unit: Requests, rates: [{limit: 9, window: 1h}]}'],
      '  governAgentTools: All\n',
    ),
  });
  onTestFinished(() => governed.close());
  const response = await sendCall(
    `${governed.anthropicBaseUrl}/v1/messages`,
    {
      model: 'claude-sonnet-4-5',
      max_tokens: 50,
      messages: [{ role: 'user', content: 'hi' }],
      tools: [{ name: 'send_email', input_schema: { type: 'object' } }],
    },
    { authorization: 'Bearer sk-ant-oat01-a' },
  );
  await response.text();
  await governed.sidecar.close();
  expect(marks).toStrictEqual({ LLM: true, Tool: undefined });
});
