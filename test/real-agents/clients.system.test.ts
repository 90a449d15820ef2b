// A subset of `make clients` that uses the project's existing dependencies. It also runs with only loopback.

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { clientOfCall, clientOfWord } from '../../lib/agent-env/clients.ts';

const SAMPLE = fileURLToPath(new URL('sample/main.ts', import.meta.url));

it('a Vercel AI SDK agent finishes within a limit, and stops with the denial message if forbidden', async () => {
  const alone = ['--map-root-user', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];
  const { stdout } = await promisify(execFile)('unshare', [...alone, process.execPath, SAMPLE]);
  expect(JSON.parse(stdout)).toEqual({
    fits: 'finishes, 1 request',
    forbidden: 'stops with the text, 1 request',
  });
});

describe('the table of clients', () => {
  it.each([
    ['codex_exec/0.177.3 (Debian 12.0.0; x86_64) xterm (codex_exec; 0.177.3)', 'Codex'],
    ['claude-cli/2.1.357 (external, sdk-cli)', 'Claude Code, Claude Agent SDK'],
    ['opencode/1.19.5 (linux; x64) ai-sdk/provider-utils/4.0.40 runtime/bun/1.4.4', 'opencode'],
    ['ai/7.1.5 ai-sdk-provider-utils/5.0.91 node.js/26', 'Vercel AI SDK'],
    ['litellm/1.108.22', 'LiteLLM'],
    ['OpenAI/Python 3.75.0', undefined],
    ['my-codex/1', undefined],
  ])('identifies the client with the User-Agent %s', (userAgent, name) => {
    expect(clientOfCall(userAgent)?.name).toBe(name);
  });

  it.each([
    ['/usr/local/bin/codex', 'Codex'],
    ['@openai/codex@latest', 'Codex'],
    ['codex.yaml', undefined],
    ['@someone/else', undefined],
  ])('identifies the client started by %s', (word, name) => {
    expect(clientOfWord(word)?.name).toBe(name);
  });
});
