// Chooses how a command is captured, and whether it keeps its base URLs, unless the user has chosen.

import type { BaseUrlMode } from '../../lib/agent-env/base-urls.ts';
import type { Client } from '../../lib/agent-env/clients.ts';
import { type CaptureMode, hasSocksProxy } from './capture-setting.ts';
import { NODE_PERMISSION, type Runtime, runtimeOf } from './command-runtime.ts';
import { findJavaRoots, type JavaRoots } from './java-roots.ts';
import { findAgent, packageScriptOf } from './started-program.ts';

export type CapturePlan = {
  readonly mode: CaptureMode;
  /** The user has not chosen the mode. */
  readonly isDefault: boolean;
  /** No base URL is set where the capture reaches the real address. */
  readonly keepsBaseUrls: boolean;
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
  /** Whether the sidecar's capture port can be the command's proxy. */
  readonly canProxy: boolean;
};

const UNHOOKED: ReadonlySet<Runtime> = new Set(['unhooked-node', 'unhooked-python', 'java', 'native']);

/** The plan for the command of these words. */
export function planCapture(
  words: readonly string[],
  env: NodeJS.ProcessEnv,
  choices: CaptureChoices,
): CapturePlan {
  const { capture, baseUrls, hasUrlInFile } = choices;
  const agent = findAgent(words);
  const runtime = capture === 'off' ? 'hooked' : runtimeOf(words, env, agent !== undefined);
  const canProxy = choices.canProxy && !hasSocksProxy(env);
  const wantsKeep = baseUrls === undefined ? agent !== undefined : baseUrls === 'keep';
  // `--base-urls override` gives a known agent the defaults of 0.3.
  const needsProxy =
    wantsKeep ||
    (agent === undefined && UNHOOKED.has(runtime)) ||
    (hasUrlInFile && (runtime === 'launcher' || agent !== undefined));
  const mode = capture ?? (needsProxy && canProxy ? 'all' : 'hooks');
  const allWords = [...words, ...packageScriptOf(words)];
  return {
    mode,
    isDefault: capture === undefined,
    keepsBaseUrls: baseUrls === 'keep' || (wantsKeep && mode === 'all'),
    agent,
    runtime,
    isNodeConfined: allWords.some((word) => NODE_PERMISSION.test(word)),
    java: mode === 'all' ? findJavaRoots(allWords, env) : undefined,
  };
}
