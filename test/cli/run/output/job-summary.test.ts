// The Markdown of `flyball run --summary github`.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { appendJobSummary, renderJobSummary } from '../../../../cli/run/output/job-summary.ts';
import { folderOf } from '../../../temporary-folder.ts';

const ROW = {
  agent: 'coder',
  upstream: 'openai',
  subject: 'gpt-5',
  admitted: 2,
  held: 0,
  heldMs: 0,
  refused: 1,
  refusals: {},
  wouldRefuse: 0,
  inputTokens: 10,
  outputTokens: 5,
  spendMicros: 1_500_000,
};

it('renders agent-supplied names as code spans, so that they cannot break the table or add links', () => {
  const usage = [{ ...ROW, subject: '`|[a](http://b)\n<img>' }];
  const lines = renderJobSummary({ usage, remarks: 'bypass at ```\u001b<b>\n' }).split('\n');
  expect(lines.find((line) => line.includes('coder'))).toMatch(
    /^\| `coder` \| `openai` \| `[^`|]*<img>` \| 2 \|/,
  );
  expect(lines.at(-2)).toMatch(/^ {4}bypass at ```[ -~]*<b>$/);
});

it('shows the total of all rows in the heading, even if the table omits some', () => {
  const usage = Array.from({ length: 1_000 }, (_, at) => ({ ...ROW, subject: `model-${at}` }));
  const text = renderJobSummary({ usage, remarks: '' });
  expect(text).toMatch(
    /^\n### Flyball: \\\$1,?500\.00 in 2,000 calls, 1,000 denied\n.*more: see the job's log for the full list/s,
  );
  expect(text.length).toBeLessThan(10_000);
});

it('does not report zero if the usage is unknown', () => {
  expect(renderJobSummary({ usage: undefined, remarks: '' })).toBe('\n### Flyball: usage is unknown\n');
});

it('appends to the summary file, and only warns if the write fails', () => {
  const folder = folderOf({ 'summary.md': 'Before' });
  const warnings: string[] = [];
  for (const file of [folder.pathOf('summary.md'), folder.path, undefined])
    appendJobSummary(
      { usage: [ROW], remarks: '' },
      { env: { GITHUB_STEP_SUMMARY: file }, err: (text) => void warnings.push(text) },
    );
  expect(readFileSync(folder.pathOf('summary.md'), 'utf8')).toMatch(/^Before\n### Flyball: \\\$1\.50/);
  expect(warnings).toEqual([expect.stringContaining('EISDIR'), expect.stringContaining('is not set')]);
});
