// Reads and writes the files for `flyball mcp wrap` and `unwrap`.

import { readFileSync, realpathSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { oddCharacterHint } from '../../lib/runtime/odd-character.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { decodeText, encodeText, encodingOf } from '../../lib/runtime/text-file.ts';
import { replaceFileSync } from '../../lib/state-file/replace-file.ts';
import { EXIT } from '../command/command.ts';
import { describeProblems } from '../policy/load-words.ts';
import { createPolicyDirectory } from '../policy/policy-directory.ts';
import { type EditedConfig, unwrapConfig, type Wrapper, wrapConfig } from './config-wrap.ts';
import type { McpInvocation } from './settings.ts';

/**
 * The absolute path of the `flyball` command, resolved relative to the bundle. The path must be absolute because
 * desktop clients do not inherit the shell's PATH.
 */
const FLYBALL = fileURLToPath(new URL('../../bin/flyball', import.meta.url));

/** Edits each file atomically, and prints the outcome for each server. Returns the exit code. */
export async function editConfigFiles({
  words: [action, ...files],
  settings,
  terminal,
}: McpInvocation): Promise<number> {
  const wrapper = action === 'wrap' ? toWrapper(settings) : undefined;
  const policies = wrapper && settings.policies;
  const load = policies === undefined ? undefined : await createPolicyDirectory(policies).load();
  if (load?.kind === 'broken') {
    terminal.err(
      `flyball mcp: no files were changed, because the policies are invalid:\n${describeProblems(load)}`,
    );
    return EXIT.problems;
  }
  const isEdited = files.map((file) => {
    try {
      for (const { name, outcome } of editFile(file, wrapper))
        terminal.out(`${file}: ${toPrintable(name, 100)}: ${outcome}\n`, 'prose');
      return true;
    } catch (error) {
      terminal.err(
        `flyball mcp: ${file} was not changed: ${error instanceof Error ? error.message : error}\n`,
      );
      return false;
    }
  });
  if (wrapper !== undefined && isEdited.includes(true)) terminal.err(describeSidecar(settings));
  return isEdited.includes(false) ? EXIT.problems : EXIT.ok;
}

function describeSidecar({ policies, join }: McpInvocation['settings']): string {
  if (join !== undefined)
    return `These servers start only while flyball serve at ${join.origin} is running.\n`;
  return policies === undefined
    ? 'Without --policies, these servers start only under flyball run or while flyball serve is running.\n'
    : '';
}

function toWrapper({
  policies = [],
  join,
  agent,
  confirmation,
  accounts,
}: McpInvocation['settings']): Wrapper {
  const flags = [
    ...policies.flatMap((path) => ['--policies', resolve(path)]),
    ...(join === undefined ? [] : ['--join', join.origin]),
    ...(agent === undefined ? [] : ['--agent', agent]),
    ...(confirmation === 'code' || policies.length === 0 ? [] : ['--confirmation', confirmation]),
    ...(accounts === undefined ? [] : ['--accounts', accounts === 'any' ? accounts : [...accounts].join()]),
  ];
  return { command: FLYBALL, flags };
}

/** Wraps the servers in the file, or unwraps them if `wrapper` is undefined. */
function editFile(file: string, wrapper: Wrapper | undefined): EditedConfig['servers'] {
  const bytes = readFileSync(file);
  const encoding = encodingOf(bytes);
  const before = decodeText(bytes);
  if (!encodeText(before, encoding).equals(bytes))
    throw new Problem('INVALID', `the file is not valid UTF-8${oddCharacterHint(before)}`);
  const format = file.toLowerCase().endsWith('.toml') ? 'toml' : 'json';
  const { text, servers } =
    wrapper === undefined ? unwrapConfig(before, format) : wrapConfig(before, format, wrapper);
  if (servers.length === 0)
    throw new Problem('INVALID', 'no servers found under mcpServers, servers or mcp_servers');
  if (text !== before) replaceBytes(realpathSync(file), encodeText(text, encoding));
  return servers;
}

/** Replaces the file atomically. Owner and mode are preserved, because these files contain API keys. */
function replaceBytes(path: string, bytes: Buffer): void {
  const { mode, uid, gid } = statSync(path);
  replaceFileSync(path, bytes, { flush: true, mode, owner: { uid, gid } });
}
