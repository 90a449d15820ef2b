// Chooses the default capture mode for a command, and decides whether to leave the command's base URLs unchanged.

import type { BaseUrlMode } from '../../lib/agent-env/base-urls.ts';
import type { Client } from '../../lib/agent-env/clients.ts';
import { type CaptureMode, hasSocksProxy } from './capture-setting.ts';
import { NODE_PERMISSION, type Runtime, runtimeOf } from './command-runtime.ts';
import { findJavaRoots, type JavaRoots } from './java-roots.ts';
import { findAgent, packageScriptOf } from './started-program.ts';

export type CommandPlan = {
  readonly mode: CaptureMode;
  /** Whether the mode was chosen automatically rather than by the user. */
  readonly isDefault: boolean;
  /** Whether to leave a provider's base URL unchanged if calls to its real address are captured. */
  readonly keepsBaseUrls: boolean;
  /** The reason why capture mode `all` is unavailable. Set only if the command needs that mode. */
  readonly proxyProblem: string | undefined;
  /** The known agent that the command starts, if any. */
  readonly agent: Client | undefined;
  readonly runtime: Runtime;
  /** Whether the command runs Node with the permission model enabled. Loading the hook would crash such a process. */
  readonly isNodeConfined: boolean;
  /** The Java trust store. Only set in mode `all`. */
  readonly java: JavaRoots | undefined;
};

export type CaptureChoices = {
  /** The user's explicit settings. Each is undefined if it was not specified. */
  readonly capture: CaptureMode | undefined;
  readonly baseUrls: BaseUrlMode | undefined;
  /** Whether a file configures a base URL. If so, Flyball leaves the environment variable unset. */
  readonly hasUrlInFile: boolean;
  /** Whether an env file could not be read. Such a file might configure a base URL. */
  readonly hasUnreadFile: boolean;
  /** The reason why the sidecar cannot act as the command's proxy, or undefined if it can. */
  readonly proxyProblem: string | undefined;
};

const NEEDING_PROXY: ReadonlySet<Runtime> = new Set(['unhooked-node', 'unhooked-python', 'java', 'native']);

/** Returns the capture plan for a command line. */
export function planCommand(
  words: readonly string[],
  env: NodeJS.ProcessEnv,
  choices: CaptureChoices,
): CommandPlan {
  const { capture, baseUrls } = choices;
  const agent = findAgent(words);
  const runtime = capture === 'off' ? 'unknown' : runtimeOf(words, env, agent !== undefined);
  const { wantsKeep, needsProxy } = findNeeds(agent !== undefined, runtime, choices);
  const proxyProblem = hasSocksProxy(env) ? 'your proxy is a SOCKS proxy' : choices.proxyProblem;
  const mode = capture ?? (needsProxy && proxyProblem === undefined ? 'all' : 'hooks');
  const allWords = [...words, ...packageScriptOf(words)];
  return {
    mode,
    isDefault: capture === undefined,
    keepsBaseUrls: baseUrls === 'keep' || (wantsKeep && mode === 'all' && proxyProblem === undefined),
    proxyProblem: needsProxy && capture === undefined ? proxyProblem : undefined,
    agent,
    runtime,
    isNodeConfined: allWords.some((word) => NODE_PERMISSION.test(word)),
    java: mode === 'all' ? findJavaRoots(allWords, env) : undefined,
  };
}

function findNeeds(
  isAgent: boolean,
  runtime: Runtime,
  { baseUrls, hasUrlInFile, hasUnreadFile }: CaptureChoices,
): Record<'wantsKeep' | 'needsProxy', boolean> {
  const canTrust = runtime !== 'builtin-roots';
  const wantsKeep = baseUrls === undefined ? isAgent || (hasUnreadFile && canTrust) : baseUrls === 'keep';
  // A command that keeps its base URLs needs the proxy, because a child process may be unable to load the hooks. With
  // `--base-urls override`, a known agent gets the default behavior of version 0.3.
  return {
    wantsKeep,
    needsProxy: wantsKeep || (hasUrlInFile && canTrust) || (!isAgent && NEEDING_PROXY.has(runtime)),
  };
}
