// Which capture `flyball run` picks for a command.

import { chmodSync } from 'node:fs';
import { expect, it } from 'vitest';
import { type CaptureChoices, planCommand } from '../../../cli/capture/command-plan.ts';
import { folderOf } from '../../temporary-folder.ts';

const PROGRAMS = {
  'from-pip': '#!/opt/venv/bin/python3\n',
  'from-pipx': '#!/opt/venv/bin/python -E\n',
  'long-path': `#!/bin/sh\n'''exec' "/opt/my venv/bin/python" -E "$0" "$@"\n`,
  'on-bun': '#!/usr/bin/env bun\n',
  'in-shell': '#!/bin/bash\n',
  'go-on-macos': '\xcf\xfa\xed\xfe\0__gopclntab SSL_CERT_FILE',
  'new-go-on-macos': '\xcf\xfa\xed\xfe\0__gopclntab x509sslcertoverrideplatform',
  'curl-on-macos': '\xca\xfe\xba\xbe\0/usr/lib/libcurl.4.dylib',
  'go-on-linux': `\x7fELF\0${'x'.repeat(2 ** 20 - 10)}SSL_CERT_FILE`,
  'built-in-roots': '\x7fELF\0',
  itself: '#!/usr/bin/env itself\n',
};

function plan(line: string, choices: Partial<CaptureChoices> = {}, env = {}) {
  const bin = folderOf(PROGRAMS);
  for (const name of Object.keys(PROGRAMS)) chmodSync(bin.pathOf(name), 0o755);
  const usual = {
    capture: undefined,
    baseUrls: undefined,
    hasForwardProxy: false,
    fileVariables: [],
    hasUrlInFile: false,
    hasUnreadFile: false,
    proxyProblem: undefined,
  };
  const { mode, keepsBaseUrls, hidesProxyFrom } = planCommand(
    line.split(' '),
    { PATH: bin.path, ...env },
    { ...usual, ...choices },
  );
  if (hidesProxyFrom === 'all') return `${mode}, hidden from hooks`;
  return keepsBaseUrls ? `${mode}, keep` : mode;
}

it.each([
  'claude -p hello',
  '/opt/bin/codex',
  'npx -y @google/gemini-cli@latest',
  'env A=1 timeout -k 5 10m hermes',
  'uvx --from aider-chat aider',
  'python3 -m aider',
])('the known agent in `%s` keeps its base URLs', (line) => {
  expect(plan(line)).toBe('all, keep');
});

it.each([
  'from-pipx',
  'long-path',
  'python3 -W ignore -uI agent.py',
  'env PYTHONPATH=src from-pip',
  'node --permission agent.js',
  'env NODE_OPTIONS=--no-warnings node agent.js',
  'on-bun',
  'deno run agent.ts',
  './mvnw exec:java',
  'go-on-linux',
  'new-go-on-macos',
  'curl-on-macos',
])('`%s` cannot load the hooks, so it is captured by the proxy', (line) => {
  expect(plan(line)).toBe('all');
});

it.each([
  'from-pip',
  'python3 agent.py -E',
  'python3 -m agent -I',
  'node agent.js --backend codex',
  'npm install @openai/codex',
  'sh -c claude',
  'in-shell',
  'itself',
  'missing',
])('`%s` gets the proxy only for processes without hooks', (line) => {
  expect(plan(line)).toBe('all, hidden from hooks');
});

it.each(['built-in-roots', 'go-on-macos'])(
  '`%s` would reject the certificate, so it gets no proxy',
  (line) => {
    expect(plan(line)).toBe('hooks');
  },
);

it.each<[string, Partial<CaptureChoices>, object, string]>([
  ['claude', { baseUrls: 'override' }, {}, 'all, hidden from hooks'],
  ['from-pip', { capture: 'all' }, {}, 'all'],
  ['from-pip', { hasForwardProxy: true }, {}, 'all'],
  ['from-pip', {}, { HTTPS_PROXY: 'http://proxy' }, 'all'],
  ['claude', { capture: 'hooks' }, {}, 'hooks'],
  ['claude', { capture: 'off' }, {}, 'off'],
  ['claude', { capture: 'all' }, {}, 'all, keep'],
  ['claude', { proxyProblem: '.env sets HTTPS_PROXY' }, {}, 'hooks'],
  ['claude', {}, { HTTPS_PROXY: 'socks5h://proxy' }, 'all, keep'],
  ['from-pip', { baseUrls: 'keep' }, {}, 'all, keep'],
  ['from-pip', { baseUrls: 'keep', capture: 'hooks' }, {}, 'hooks, keep'],
  ['sh -c HTTPS_PROXY=http://proxy;curl', {}, {}, 'hooks'],
  ['go-on-linux', { capture: 'hooks' }, {}, 'hooks'],
  ['from-pip', { hasUrlInFile: true }, {}, 'all'],
  ['built-in-roots', { hasUrlInFile: true }, {}, 'hooks'],
  ['from-pip', { hasUnreadFile: true }, {}, 'all, keep'],
  ['npm start', {}, { npm_config_node_options: '--no-warnings' }, 'all'],
])('`%s` with options %j and environment %j gets the capture plan "%s"', (line, choices, env, expected) => {
  expect(plan(line, choices, env)).toBe(expected);
});
