import { expect, it } from 'vitest';
import { wrapConfig } from '../../../cli/mcp/config-wrap.ts';

function wrap(server: object): { isChanged: boolean; outcome: string | undefined } {
  const before = JSON.stringify({ mcpServers: { a: server } });
  const { text, servers } = wrapConfig(before, 'json', { command: '/bin/flyball', flags: [] });
  return { isChanged: text !== before, outcome: servers[0]?.outcome };
}

it.each([
  [{ command: '/old/flyball', args: ['mcp', '--', 'cat'] }, 'already wrapped'],
  [{ command: 'npx', args: ['-y', 'flyball@1.0.0', 'mcp', '--', 'cat'] }, 'already wrapped'],
  [{ command: 'sh', args: ['-c', 'exec "/opt/flyball" mcp --name a -- cat'] }, 'already wrapped'],
  [{ command: 'npx files' }, 'move the arguments'],
  [{ command: '/bin/npx -y files' }, 'move the arguments'],
  [{ command: 'npx -y', args: ['files'] }, 'move the arguments'],
  [{ command: ['npx', 'files'] }, 'command must be a string'],
  [{ command: 'npx', args: 'files' }, 'args must be a list'],
])('does not wrap %j, and explains why', (server, reason) => {
  expect(wrap(server)).toEqual({ isChanged: false, outcome: expect.stringContaining(reason) });
});

it.each([
  { command: '/opt/A - B/files', args: ['a'] },
  { command: 'files', args: ['/home/ada/flyball', 'mcp'] },
])('wraps %j', (server) => {
  expect(wrap(server)).toEqual({ isChanged: true, outcome: 'wrapped' });
});

it.each([
  ['toml', 'a = 1\rkey = secret', /^line 2 is not valid TOML: unexpected character$/],
  ['toml', 'a = 1\na = 2', /^line 2 is not valid TOML: defining a key multiple times is invalid$/],
  ['json', '['.repeat(100_000), /nested too deeply$/],
] as const)('rejects invalid %s without quoting it (%#)', (format, text, message) => {
  expect(() => wrapConfig(text, format, { command: '/bin/flyball', flags: [] })).toThrow(message);
});
