import { constants } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../../examples/provider/provider.ts';
import { folderOf } from '../../../temporary-folder.ts';
import { FLYBALL, flyball, nodeCommand } from '../../flyball.ts';

const CALL = `await (await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', {
  method: 'POST', headers: {'content-type': 'application/json'},
  body: JSON.stringify({model: 'gpt-5', messages: [{role: 'user', content: 'hi'}]}) })).text();`;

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

it('calls are served while nobody reads standard error, and its messages arrive later', async () => {
  const provider = await createProvider();
  onTestFinished(() => provider.close());
  const script = 'head -c 5000000 /dev/zero >&2 & "$@" 2>/dev/null; echo served; wait';
  const command = ['sh', '-c', script, 'sh', ...nodeCommand(CALL + CALL)];
  const caller = `mkfifo "$0"; "$@" 2>&1 >"$0" | { read -r _ <"$0"; tr -d '\\000'; }`;
  const run = [FLYBALL, 'run', '--budget', '0.000001', '--', ...command];
  const { out } = await flyball(['-c', caller, folderOf({}).pathOf('served'), ...run], {
    file: '/bin/sh',
    env: { OPENAI_BASE_URL: provider.openaiBaseUrl },
  });
  expect(out).toMatch(/was denied.*usage summary/s);
});

it('under nohup, a missing command is reported as one', async () => {
  const words = ['-c', `trap '' HUP; exec "$@"`, 'sh', FLYBALL, 'run', '--', 'missing'];
  expect((await flyball(words, { file: '/bin/sh' })).err).toMatch(/missing: command not found\n$/);
});
