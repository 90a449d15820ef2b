// Counts the tool calls that the provider ran itself in one response. It also collects any unknown call types.

import { namesOfTool } from '../../../core/call/tool-name.ts';
import { textOf } from '../json/json.ts';

/** Maximum number of calls counted per tool in one response. Providers stop far earlier. */
const MAX_CALLS = 1_000;

const MAX_UNKNOWN_TYPES = 16;

/** Maps the providers' own tool names to the common name that policies use. */
const COMMON_NAMES: readonly (readonly [RegExp, string])[] = [
  [/(^|:)(web_search|google_search|browser_search)/, 'web_search'],
  [/(^|:)(web_fetch|url_context|fetch_url)/, 'web_fetch'],
  [/code_execution|code_interpreter|^sandbox$/, 'code_execution'],
];

/** Whether a provider's tool of this name or type only loads the agent's deferred tools. */
export function isToolSearch(name: string): boolean {
  return name.startsWith('tool_search');
}

/** The names of a tool that a provider runs, the common name first. */
export function namesOfProviderTool(name: string): string[] {
  const common = COMMON_NAMES.find(([pattern]) => pattern.test(name))?.[1] ?? name;
  return common === name ? [name] : [common, name];
}

/** Returns the names of one tool on a provider-called MCP server. */
export function namesOfRemoteTool(name: unknown, server: unknown): string[] {
  return [...namesOfTool(textOf(name), textOf(server)), 'remote_mcp'];
}

/**
 * Counts the calls that the provider ran, using its usage report. If the report omits a tool, that tool's calls are
 * counted from the response parts instead.
 */
export class ProviderCalls {
  /**
   * The call types in the response that the API's `Classifier` does not recognize. This includes both agent and
   * provider calls.
   */
  readonly unknownTypes = new Set<string>();
  readonly #seen: (readonly string[])[] = [];
  readonly #reported = new Map<string, number>();

  /** Records a call that appears as a part of the response. */
  record(names: readonly string[]): void {
    if (this.#seen.length < MAX_CALLS) this.#seen.push(names);
  }

  /** Undoes the last `record`, for a call that turns out to be incomplete. */
  forgetLast(): void {
    this.#seen.pop();
  }

  /** Records a type for `unknownTypes`. */
  recordUnknown(type: string): void {
    if (this.unknownTypes.size < MAX_UNKNOWN_TYPES) this.unknownTypes.add(type);
  }

  /** Records the total number of calls in the usage report so far. */
  report(name: string, count: unknown): void {
    if (typeof count === 'number') this.#reported.set(name, Math.min(count, MAX_CALLS));
  }

  /** One entry for each call, with the names of its tool. */
  list(): (readonly string[])[] {
    const calls = this.#seen.filter((names) => !this.#reported.has(names[0] ?? ''));
    for (const [name, count] of this.#reported)
      for (let call = 0; call < count; call++) calls.push(namesOfProviderTool(name));
    return calls;
  }
}
