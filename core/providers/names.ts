// The names and environment variables of all providers.

import { BUILT_IN_VARIABLE } from './built-in.ts';
import { CATALOG, type CatalogProvider } from './catalog.ts';

/** The providers that have a dedicated implementation. A test compares the list with sidecar/protocol/providers.ts. */
export const BUILT_IN_NAMES: readonly string[] = [
  ...['openai', 'anthropic', 'gemini', 'vertex', 'vertex-anthropic', 'azure', 'azure-anthropic', 'groq'],
  ...['mistral', 'openrouter', 'xai', 'ollama', 'vllm', 'llamacpp', 'chatgpt'],
  ...['bedrock', 'bedrock-openai', 'bedrock-anthropic', 'aws-anthropic'],
];

/** The catalog's providers whose calls Flyball can read. */
export const GOVERNED_CATALOG: readonly CatalogProvider[] = CATALOG.filter(
  ({ protocol }) => protocol !== 'other',
);

/** Every name under which calls to a provider are counted. */
export const PROVIDER_NAMES: readonly string[] = [
  ...BUILT_IN_NAMES,
  ...GOVERNED_CATALOG.map(({ name }) => name),
];

/** Whether a program that has this environment variable probably calls a model provider. */
export function isProviderVariable(variable: string): boolean {
  return BUILT_IN_VARIABLE.test(variable) || CATALOG.some(({ keys }) => keys?.includes(variable));
}
