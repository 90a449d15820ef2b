// How each API classifies its types of tools and of response parts. scripts/sdk-tool-types.ts lists the types that the
// official SDKs declare, and a test fails if one of them is unclassified.

/**
 * Who runs a tool or a call. `either`: a field of the tool or call specifies it. `none`: it is neither a tool nor a
 * call, such as text or a result.
 */
export type Runner = 'agent' | 'provider' | 'either' | 'none';

/** Returns undefined for a type that Flyball does not know. */
export type Classifier = (type: unknown) => Runner | undefined;

/**
 * @example
 * const runnerOf = toClassifier({ agent: 'function custom', provider: 'web_search' });
 */
export function toClassifier(types: Readonly<Partial<Record<Runner, string>>>): Classifier {
  const runners = new Map<unknown, Runner>();
  for (const runner of ['agent', 'provider', 'either', 'none'] as const)
    for (const type of types[runner]?.split(/\s+/) ?? []) runners.set(type, runner);
  return (type) => runners.get(type);
}

/** The tools that OpenAI runs itself. The shared request reader also looks for them in conversations. */
export const OPENAI_TOOLS = `web_search web_search_2025_08_26 web_search_preview web_search_preview_2025_03_11 file_search
  mcp code_interpreter image_generation programmatic_tool_calling clock`;
