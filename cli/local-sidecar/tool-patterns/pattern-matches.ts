// Finds the tool patterns that match none of the tools that an agent offers or calls.

import { abbreviateTokens } from '../../../core/call/plain-name.ts';
import { namesOfTool } from '../../../core/call/tool-name.ts';
import { matchesTool } from '../../../core/policy/agent-tools.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { findAnnouncedTools } from '../../../sidecar/protocol/tool-calls/announced-tools.ts';
import { toPlainName } from '../../../sidecar/protocol/tool-calls/notice.ts';
import type { Offer } from '../../../sidecar/protocol/tool-calls/tool-dialect.ts';
import { describeUnmatched } from './pattern-warning.ts';
import { type ToolPattern, toolPatternsOf } from './tool-patterns.ts';

/** Maximum number of tool names that are kept for suggestions. Every tool is still matched against the patterns. */
const MAX_REMEMBERED_TOOLS = 512;

/** A request with fewer tools is often a side request, such as title generation with a tool as its output format. */
const MIN_TOOLS_FOR_WARNING = 2;

type Options = {
  /** Shows a message while the agent runs. */
  readonly show: (text: string, level?: 'warn') => void;
  /** Whether a policy was generated from `--deny-tools`. */
  readonly isFromFlag: (policy: string) => boolean;
};

/**
 * Warns once about each unmatched pattern, at the first request that offers several tools. A subagent or a tool that is
 * loaded later can still match it, and that is reported too. Once every pattern has matched, requests cost nothing.
 */
export class ToolPatternMatches {
  readonly #options: Options;
  /** The patterns of the active policies that have matched no tool. */
  #unmatched: readonly ToolPattern[] = [];
  /** The globs that have matched, and those that were warned about. Both outlive a reload of the policies. */
  readonly #matched = new Set<string>();
  readonly #warned = new Set<string>();
  readonly #tools = new Set<string>();
  /** Whether a request was compared with the patterns of the active policies. */
  #hasCompared = false;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Sets the active policies that select the agent. */
  loaded(policies: readonly Policy[]): void {
    const before = new Set(this.#unmatched.map(({ pattern }) => pattern));
    this.#unmatched = policies.flatMap(toolPatternsOf).filter(({ pattern }) => !this.#matched.has(pattern));
    this.#hasCompared &&= this.#unmatched.every(({ pattern }) => before.has(pattern));
  }

  /** Records the tools of a model request. */
  offered(offers: readonly Offer[], body: Buffer): void {
    if (this.#unmatched.length === 0) return;
    this.#hasCompared = true;
    const announced = [...new Set(findAnnouncedTools(body))].map((name) => namesOfTool(name));
    const tools = [...offers.map(({ names }) => names), ...announced];
    for (const [name = ''] of tools)
      if (this.#tools.size < MAX_REMEMBERED_TOOLS) this.#tools.add(toPlainName(name));
    this.#match(tools.flat());
    if (new Set(tools.map(([name]) => name)).size >= MIN_TOOLS_FOR_WARNING) this.#warn();
  }

  /** Records a call to the tool with these names. A tool server may get calls to tools that no model request offered. */
  called(toolNames: readonly string[]): void {
    this.#match(toolNames);
  }

  /** The patterns that have matched no tool. Empty until a model request has shown which tools the agent has. */
  unmatched(): readonly ToolPattern[] {
    return this.#hasCompared ? this.#unmatched : [];
  }

  /** The warning about these patterns, or '' if there are none. */
  describe(patterns = this.unmatched()): string {
    return describeUnmatched(patterns, [...this.#tools], this.#options.isFromFlag);
  }

  #match(names: readonly string[]): void {
    for (const { pattern } of this.#unmatched) {
      const name = names.find((each) => matchesTool([pattern], [each]));
      if (name === undefined) continue;
      this.#matched.add(pattern);
      if (this.#warned.delete(pattern))
        this.#options.show(
          `flyball: "${pattern}" now matches the tool ${abbreviateTokens(toPlainName(name))}\n`,
        );
    }
    this.#unmatched = this.#unmatched.filter(({ pattern }) => !this.#matched.has(pattern));
  }

  #warn(): void {
    const due = this.#unmatched.filter(({ pattern }) => !this.#warned.has(pattern));
    for (const { pattern } of due) this.#warned.add(pattern);
    if (due.length > 0) this.#options.show(this.describe(due), 'warn');
  }
}
