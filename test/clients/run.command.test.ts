// The built TypeScript client under `flyball run`. limited.system.test.ts installs both clients, and covers everything
// else.

import { expect, it } from 'vitest';
import { flyball, nodeCommand, runWords } from '../cli/flyball.ts';
import { policyOf } from '../sidecar/governed.ts';
import { folderOf } from '../temporary-folder.ts';

const CLIENT = new URL('../../clients/typescript/dist/index.js', import.meta.url);

it('a limited function runs until its budget is used up, and then throws the denial', async () => {
  const folder = folderOf({
    'policy.yaml': policyOf(['{name: mails, unit: ToolCalls, budget: {limit: 2, period: Total}}']),
  });
  const agent = `import { limited } from '${CLIENT}';
    const send = limited('send_email', ({ to }) => 'sent to ' + to);
    for (const to of ['ann', 'ben', 'eva']) console.log(await send({ to }).catch((error) => error.class));`;
  const { out } = await flyball(runWords(folder.pathOf('policy.yaml'), [], nodeCommand(agent)));
  expect(out).toBe('sent to ann\nsent to ben\nEXHAUSTED\n');
});
