// Chooses the default capture mode for a command, and whether it keeps its base URLs.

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
  /** Whether to leave base URLs unchanged for providers whose real address is captured. */
  readonly keepsBaseUrls: boolean;
  /** The reason mode `all` is unavailable, if the command needs it. */
  readonly proxyProblem: string | undefined;
  /** The known agent that the command starts, if any. */
  readonly agent: Client | undefined;
  readonly runtime: Runtime;
  /** Whether the command runs Node with the permission model, where loading the hook would crash it. */
  readonly isNodeConfined: boolean;
  /** The Java trust store. Only set in mode `all`. */
  readonly java: JavaRoots | undefined;
};

export type CaptureChoices = {
  /** The user's explicit settings. Each is undefined if it was not specified. */
  readonly capture: CaptureMode | undefined;
  readonly baseUrls: BaseUrlMode | undefined;
  /** Whether a file configures a base URL, in which case the environment variable is left unset. */
  readonly hasUrlInFile: boolean;
  /** Whether an env file is unreadable and might therefore configure a base URL. */
  readonly hasUnreadFile: boolean;
  /** Why the sidecar cannot be the command's proxy; undefined if it can. */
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
  // If the base URL is not overridden, a child process that cannot load the hooks needs the proxy. `--base-urls
  // override` gives a known agent the defaults of version 0.3.
  return {
    wantsKeep,
    needsProxy: wantsKeep || (hasUrlInFile && canTrust) || (!isAgent && NEEDING_PROXY.has(runtime)),
  };
}
