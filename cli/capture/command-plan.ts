// Chooses how a command is captured, and whether it keeps its base URLs, unless the user has chosen.

import type { BaseUrlMode } from '../../lib/agent-env/base-urls.ts';
import type { Client } from '../../lib/agent-env/clients.ts';
import { type CaptureMode, hasSocksProxy } from './capture-setting.ts';
import { NODE_PERMISSION, type Runtime, runtimeOf } from './command-runtime.ts';
import { findJavaRoots, type JavaRoots } from './java-roots.ts';
import { findAgent, packageScriptOf } from './started-program.ts';

export type CommandPlan = {
  readonly mode: CaptureMode;
  /** The user has not chosen the mode. */
  readonly isDefault: boolean;
  /** No base URL is set where the capture reaches the real address. */
  readonly keepsBaseUrls: boolean;
  /** Why the mode is not `all`, although the command needs that; otherwise undefined. */
  readonly proxyProblem: string | undefined;
  /** Undefined unless the command is a known agent. */
  readonly agent: Client | undefined;
  readonly runtime: Runtime;
  /** It runs Node under the permission model, where loading the hook would end it. */
  readonly isNodeConfined: boolean;
  /** Undefined unless the mode is `all`. */
  readonly java: JavaRoots | undefined;
};

export type CaptureChoices = {
  /** Each is undefined if the user left it to Flyball. */
  readonly capture: CaptureMode | undefined;
  readonly baseUrls: BaseUrlMode | undefined;
  /** Whether a file names a base URL, so that its variable stays unset. */
  readonly hasUrlInFile: boolean;
  /** Whether an env file cannot be read, and so may name one. */
  readonly hasUnreadFile: boolean;
  /** Why the sidecar cannot be the command's proxy; undefined if it can. */
  readonly proxyProblem: string | undefined;
};

const NEEDING_PROXY: ReadonlySet<Runtime> = new Set(['unhooked-node', 'unhooked-python', 'java', 'native']);

/** The plan for the command of these words. */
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
  // Without its base URL, a child that cannot load the hooks needs the proxy. `--base-urls override` gives a known agent
  // the defaults of 0.3.
  return {
    wantsKeep,
    needsProxy: wantsKeep || (hasUrlInFile && canTrust) || (!isAgent && NEEDING_PROXY.has(runtime)),
  };
}
