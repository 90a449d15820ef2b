// The core behaviour of `flyball run`, tested through the built command.

import { describe, expect, it } from 'vitest';
import { ASK, provider, run, useProvider } from './run-script.ts';

useProvider();

describe('the command', () => {
  it('runs unchanged, and its calls reach the upstream originally set in its environment', async () => {
    const end = await run(ASK).finished;
    expect(end.out).toBe('status 200 26\n');
    expect(provider.meter.total({ path: '/v1/chat/completions' }).calls).toBe(1);
  });
});

describe('the summary', () => {
  it("is a table on standard error, separate from the command's output", async () => {
    const end = await run(ASK, ['--agent', 'tester']).finished;
    expect(end.out).toBe('status 200 26\n');
    const [row] = end.err.split('\n').filter((line) => line.startsWith('tester'));
    expect(row?.split(/\s{2,}/).slice(0, 6)).toEqual(['tester', 'openai', 'gpt-5-mini', '1', '0', '0']);
  });

  it("matches the provider's usage when printed as JSON", async () => {
    const end = await run(
      `${ASK}${ASK.replace('const response', 'const second').replaceAll('response.', 'second.')}`,
      ['--agent', 'tester', '--summary', 'json'],
    ).finished;
    const summary: unknown = JSON.parse(end.err);
    const { inputTokens, outputTokens } = provider.meter.total();
    expect(summary).toMatchObject({
      exitCode: 0,
      usage: [{ agent: 'tester', admitted: 2, refused: 0, inputTokens, outputTokens }],
    });
  });
});
