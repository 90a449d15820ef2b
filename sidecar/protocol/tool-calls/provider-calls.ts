// The tools that the provider has run within one answer.

/** More are not counted of one tool in one answer: providers stop far earlier. */
const MAX_CALLS = 1_000;

/** Names of providers for what policies know by one name. */
const COMMON_NAMES: readonly (readonly [RegExp, string])[] = [
  [/^(web_search|google_search)/, 'web_search'],
  [/^(web_fetch|url_context)/, 'web_fetch'],
  [/code_execution|code_interpreter/, 'code_execution'],
];

/** The names of a tool that a provider runs: the one for all providers first. */
export function namesOfProviderTool(name: string): string[] {
  const common = COMMON_NAMES.find(([pattern]) => pattern.test(name))?.[1] ?? name;
  return common === name ? [name] : [common, name];
}

/** The names of a whole MCP server that the provider calls: `mcp__SERVER__*` matches. */
export function namesOfRemoteServer(server: string): string[] {
  return ['remote_mcp', `mcp__${server}__`];
}

/** Counts by the provider's usage, and by the parts of the answer where that does not name the tool. */
export class ProviderCalls {
  readonly #seen: (readonly string[])[] = [];
  readonly #reported = new Map<string, number>();

  /** A part of the answer is such a call. */
  see(names: readonly string[]): void {
    if (this.#seen.length < MAX_CALLS) this.#seen.push(names);
  }

  /** Usage says so many calls until now. */
  report(name: string, count: unknown): void {
    if (typeof count === 'number') this.#reported.set(name, Math.min(count, MAX_CALLS));
  }

  /** The names of the tool, for each call. */
  list(): (readonly string[])[] {
    const calls = this.#seen.filter((names) => !this.#reported.has(names[0] ?? ''));
    for (const [name, count] of this.#reported)
      for (let call = 0; call < count; call++) calls.push(namesOfProviderTool(name));
    return calls;
  }
}
