import { expect, it } from 'vitest';
import { showForbiddenTool } from '../../examples/demo/forbidden-tool.ts';

it('the demo keeps the file that the agent deletes without flyball, and the agent says why', async () => {
  const lines: string[] = [];
  expect(await showForbiddenTool((line) => lines.push(line.trim()))).toBe(true);
  expect(lines.slice(-4)).toEqual([
    'cleaner: I will delete report.txt.',
    expect.stringMatching(/^cleaner: \[The tool delete_file was not run: .*no-deletes/),
    'cleaner: I may not delete report.txt, so I left it alone.',
    'report.txt is still there.',
  ]);
});
