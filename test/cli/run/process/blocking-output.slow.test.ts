import { constants } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../../examples/provider/provider.ts';
import { FLYBALL, flyball, nodeCommand } from '../../flyball.ts';

const CALL = `await (await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', {
  method: 'POST', headers: {'content-type': 'application/json'},
  body: JSON.stringify({model: 'gpt-5', messages: []}) })).text();`;

it.runIf(process.platform === 'linux')('a run leaves the pipe of its command in blocking mode', async () => {
  const provider = await createProvider();
  onTestFinished(() => provider.close());
  const script = '{ "$@"; cat /proc/self/fdinfo/1; } | cat';
  // Node restores the mode when it exits, which would hide the fault. So the run ends by a signal.
  const command = ['sh', '-c', '"$@" >/dev/null; kill $$', 'sh', ...nodeCommand(CALL)];
  const { out } = await flyball(['-c', script, 'sh', FLYBALL, 'run', '--', ...command], {
    file: '/bin/sh',
    env: { OPENAI_BASE_URL: provider.openaiBaseUrl },
  });
  expect(Number.parseInt(/flags:\s+(\d+)/.exec(out)?.[1] ?? '', 8)).toBe(constants.O_WRONLY);
});
