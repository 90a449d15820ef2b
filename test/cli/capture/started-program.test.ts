import { expect, it } from 'vitest';
import { programAt, withOptions } from '../../../cli/capture/started-program.ts';

it.each([
  ['/usr/bin/codex exec', '/usr/bin/codex'],
  ['npx -y @openai/codex exec', '@openai/codex'],
  ['npx -p @openai/codex codex exec', 'codex'],
  ['npx tsx agent.ts --backend codex', 'tsx'],
  ['npx -c codex', undefined],
  ['npm exec -- @openai/codex exec', '@openai/codex'],
  ['npm install -g @openai/codex', undefined],
  ['pnpm dlx @openai/codex', '@openai/codex'],
  ['pnpm add @openai/codex', undefined],
  ['yarn dlx @openai/codex', '@openai/codex'],
  ['bun x @openai/codex', '@openai/codex'],
  ['bun add @openai/codex', undefined],
  ['npm', undefined],
])('resolves the command `%s` to the program %s', (command, program) => {
  const words = command.split(' ');
  const at = programAt(words);
  expect(at === undefined ? undefined : words[at]).toBe(program);
});

it.each([
  ['npx codex exec hi', 'npx codex -c x exec hi'],
  ['npm exec codex exec hi', 'npm exec codex exec hi -- -c x'],
  ['npm exec codex -- exec hi', 'npm exec codex -- -c x exec hi'],
  ['npm exec -- codex exec hi', 'npm exec -- codex -c x exec hi'],
])('inserts an option where the program started by `%s` receives it', (command, led) => {
  const words = command.split(' ');
  expect(withOptions(words, programAt(words) ?? -1, ['-c', 'x']).join(' ')).toBe(led);
});
