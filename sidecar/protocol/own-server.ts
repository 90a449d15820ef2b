// Suggests an `--upstream` flag when the OpenAI or Anthropic base URL points to a local model server.

import { isLoopback } from '../../lib/runtime/loopback.ts';

/** The APIs of local model servers, by default port. */
const APIS: ReadonlyMap<string, string> = new Map([
  ['11434', 'ollama'],
  ['8080', 'llamacpp'],
  ['8000', 'vllm'],
]);

/**
 * Returns the suggested flag for the server at `url`, and mentions other APIs that the server might use. Returns
 * undefined unless the URL is a loopback address.
 */
export function ownServerFlag(upstream: string, url: URL): string | undefined {
  const hasLocalModels = upstream === 'openai' || upstream === 'anthropic';
  if (!hasLocalModels || !isLoopback(url.hostname.replace(/^\[|\]$/g, ''))) return undefined;
  const likely = APIS.get(url.port) ?? 'ollama';
  const others = [...APIS.values()].filter((api) => api !== likely).map((api) => `${api}+`);
  return `--upstream ${upstream}=${likely}+${url.href.replace(/\/+$/, '')} (or ${others.join(', ')})`;
}
