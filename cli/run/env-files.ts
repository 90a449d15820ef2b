// Reads the files from which a command may load variables. Flyball does not use the secrets in them.

import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseEnv } from 'node:util';
import { attempt } from '../../core/common/attempt.ts';
import { parseJsonText } from '../../core/common/json-text.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { HOOK_VARIABLES } from '../../lib/agent-env/capture-variables.ts';
import { CLAUDE_CODE } from '../../lib/agent-env/clients.ts';
import { readSettingsArgument } from '../capture/claude-settings.ts';
import { COMMAND_LINE, type ProjectVariable } from '../capture/project-variables.ts';
import { findAgent, packageScriptOf, withoutWrappers } from '../capture/started-program.ts';
import { readText, readTextUpTo } from '../command/local-files.ts';
import { searchEnvFiles } from './env-file-search.ts';

export type EnvFile = {
  readonly path: string;
  readonly variables: Readonly<Record<string, unknown>>;
  /**
   * Whether the command may load this file. False if the file merely happens to be in the working directory and the
   * agent is known to ignore it.
   */
  readonly isOfCommand: boolean;
  /** Whether its variables take precedence over the environment, as those in Claude Code's settings do. */
  readonly overridesEnv: boolean;
};

/** The default env files. dotenv reads only the first; Bun, Next.js and Vite read both. */
const USUAL_FILES = ['.env', '.env.local'];

/** `~/.claude.json` also holds the state of every project, so it can be far larger than other settings. */
const MAX_SETTINGS_BYTES = 128 * 2 ** 20;

/** Matches variables that would override or disable the proxy and CA settings of `--capture all`. */
const PROXY_VARIABLE = /^(?:(?:https|all|no)_proxy|NODE_EXTRA_CA_CERTS|SSL_CERT_FILE|REQUESTS_CA_BUNDLE)$/i;

/** Reads the env files for this command line. A missing file is treated as empty. */
export function readEnvFiles(words: readonly string[], env: NodeJS.ProcessEnv): readonly EnvFile[] {
  const agent = findAgent(words);
  const ofAgent = withoutDuplicates(
    (agent?.envFiles ?? []).map((path) =>
      path.replace(/^~|^\$(\w+)/, (all, name = 'HOME') => env[name] || all),
    ),
  );
  const allWords = [...words, ...packageScriptOf(words)];
  const own = [...ofAgent, ...namedEnvFiles(allWords)];
  const known = [...new Set([...USUAL_FILES, ...own])];
  // The search fails if the working directory has been deleted.
  const search = (from: readonly string[]): readonly string[] =>
    attempt(() =>
      searchEnvFiles(from, env).filter((path) => !known.some((each) => resolve(each) === resolve(path))),
    ) ?? [];
  // The files that a known agent's arguments name are its input, not its code.
  const found = agent === undefined || ofAgent.includes('.env') ? search(agent ? [] : allWords) : [];
  const files = [...known, ...found].map((path) => {
    const variables = path.endsWith('.json')
      ? mapOf(mapOf(parseJsonText(readTextUpTo(path, MAX_SETTINGS_BYTES))).env)
      : parseVariables(readText(path), env);
    const isOfCommand = agent === undefined || own.includes(path);
    return { path, variables, isOfCommand, overridesEnv: agent === CLAUDE_CODE && ofAgent.includes(path) };
  });
  const argument = agent === CLAUDE_CODE ? readSettingsArgument(words) : undefined;
  if (argument === undefined) return files;
  return [
    ...files,
    {
      path: argument.source,
      variables: mapOf(argument.settings?.env),
      isOfCommand: true,
      overridesEnv: true,
    },
  ];
}

/** In the home folder, a project's settings and the user's are the same file. */
function withoutDuplicates(paths: readonly string[]): readonly string[] {
  const absolute = attempt(() => paths.map((path) => resolve(path))) ?? paths;
  return paths.filter((_, at) => absolute.indexOf(absolute[at] ?? '') === at);
}

/** Expands references as python-dotenv does. Adds each name in upper case, because pydantic-settings ignores case. */
function parseVariables(text: string, env: NodeJS.ProcessEnv): EnvFile['variables'] {
  // dotenv also accepts `NAME: value`.
  const written = parseEnv(text.replaceAll(/^([ \t]*(?:export[ \t]+)?[\w.-]+):[ \t]+/gm, '$1='));
  const expand = (value = ''): string =>
    value.replaceAll(
      /\$\{(\w+)(?::-([^{}]*))?\}/g,
      (all, name, fallback) => env[name] ?? written[name] ?? fallback ?? all,
    );
  return Object.fromEntries(
    Object.entries(written).flatMap(([name, value]) => [
      [name, expand(value)],
      [name.toUpperCase(), expand(written[name.toUpperCase()] ?? value)],
    ]),
  );
}

/**
 * Returns the first env file that is a named pipe. Password managers create such files. Flyball must not read one,
 * because that would consume the data meant for the command.
 */
export function findPipe(files: readonly EnvFile[]): string | undefined {
  return files.find(({ path }) => attempt(() => statSync(path))?.isFIFO())?.path;
}

/** Returns the hook variables in the command's env files. They are defaults, because the environment takes precedence. */
export function findHookDefaults(
  words: readonly string[],
  files: readonly EnvFile[],
): readonly ProjectVariable[] {
  // uv loads its env files before any hook runs.
  const loadedEarly = /(?:^|\/)uvx?$/.test(withoutWrappers(words)[0] ?? '') ? namedEnvFiles(words) : [];
  return files.flatMap(({ path, variables, isOfCommand }) =>
    HOOK_VARIABLES.filter((name) => isOfCommand && variables[name]).map(
      (name) =>
        ({ name, source: loadedEarly.includes(path) ? COMMAND_LINE : path, kind: 'default' }) as const,
    ),
  );
}

/**
 * Describes where the command sets its own proxy or CAs, such as `.env sets HTTPS_PROXY`. Returns undefined if it sets
 * neither.
 */
export function findOwnProxySetting(words: readonly string[], files: readonly EnvFile[]): string | undefined {
  const assigned = words
    .slice(0, -withoutWrappers(words).length)
    .flatMap((word) => /^\w+(?==)/.exec(word) ?? []);
  const sources = [
    ['the command', assigned] as const,
    ...files
      .filter(({ isOfCommand }) => isOfCommand)
      .map(
        ({ path, variables }) => [path, Object.keys(variables).filter((name) => variables[name])] as const,
      ),
  ];
  return sources.flatMap(([where, names]) =>
    names.filter((name) => PROXY_VARIABLE.test(name)).map((name) => `${where} sets ${name}`),
  )[0];
}

/**
 * Returns the values of `--env-file`, as supported by Node, Bun, Deno, uv and aider. The arguments may include an
 * inline shell script.
 */
function namedEnvFiles(words: readonly string[]): readonly string[] {
  const parts = words.flatMap((word) => (/\s--env-file/.test(word) ? word.split(/[\s;]+/) : word));
  return parts.flatMap((word, at) => {
    const [option, file = parts[at + 1]] = /^--env-file(?:-if-exists)?(?:=(.*))?$/.exec(word) ?? [];
    return option === undefined ? [] : (file?.replaceAll(/^["']|["']$/g, '') ?? []);
  });
}
