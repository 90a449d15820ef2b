import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { check } from '../../../cli/policy/check.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { sumAmounts } from '../../../core/history/hour-sum.ts';
import { HISTORY_FILE, openHistory } from '../../../lib/history/sqlite-history.ts';
import { createFolder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { invoke } from '../invoke.ts';

const DAY = 'unit: USD, budget: {limit: "5.00", period: Day}';

it('flyball check warns about misspelled names and expired overrides, and accepts the policy', async () => {
  const folder = createFolder({
    'typos.yaml': policyOf([
      `{name: a, match: {models: ["gtp-4o*", my-deployment, "accounts/fireworks/*"], agents: [boat, elsewhere]}, ${DAY}}`,
      `{name: b, per: ["label:taem", "label:squad", "label:stream"], ${DAY}}`,
      `{name: c, per: ["label:team"], overrides: [{key: {"label:team": a}, limit: "9.00", until: "2020-01-01T00:00:00Z"}], ${DAY}}`,
      `{name: d, match: {upstreams: [deepsek, opnai, openai, openai2, "bedrock*", github, search, db]}, ${DAY}}`,
    ]),
  });
  onTestFinished(() => folder.remove());
  const stateHome = folder.pathOf('state');
  mkdirSync(join(stateHome, 'flyball'), { recursive: true });
  const history = openHistory(join(stateHome, 'flyball', HISTORY_FILE));
  const names = {
    namespace: 'default',
    agent: 'bot',
    model: 'my-deployment',
    user: '',
    session: '',
    tool: '',
    upstream: '',
  };
  const hourMs = Math.floor(Date.now() / HOUR_MS) * HOUR_MS;
  await history.add([
    {
      ...sumAmounts([]),
      ...names,
      labels: '',
      claims: '',
      tags: '',
      project: '',
      client: '',
      policies: '',
      reason: '',
      limit: '',
      hourMs,
      calls: 1,
    },
  ]);
  await history.close();

  const { code, out } = await invoke(check, [folder.pathOf('typos.yaml'), '--json'], {
    XDG_STATE_HOME: stateHome,
  });
  expect(code).toBe(0);
  expect(JSON.parse(out).results[0].warnings).toEqual([
    expect.stringMatching(
      /test: spec\.limits\[0\]\.match\.models contains "gtp-4o\*".*did you mean "gpt-4o\*"/,
    ),
    expect.stringMatching(/"boat".*did you mean "bot"/),
    expect.stringMatching(/"taem".*did you mean "team"/),
    expect.stringMatching(/match\.upstreams contains "deepsek".*did you mean "deepseek"/),
    expect.stringMatching(/"opnai".*did you mean "openai"/),
    expect.stringMatching(/overrides\[0\] expired at 2020-01-01T00:00:00Z/),
  ]);
});
