import { expect, it } from 'vitest';
import { showForbiddenTool } from '../../examples/demo/forbidden-tool.ts';

it('the demo agent deletes the file without flyball, but with flyball the file survives and the agent reports why', async () => {
  const lines: string[] = [];
  expect(await showForbiddenTool((line) => lines.push(line.trim()))).toBe(true);
  expect(lines.slice(-4)).toEqual([
    'cleaner: I will delete report.txt.',
    expect.stringMatching(/^cleaner: \[The tool delete_file was not run: .*no-deletes/),
    'cleaner: I may not delete report.txt, so I left it alone.',
    'report.txt is still there.',
  ]);
});
