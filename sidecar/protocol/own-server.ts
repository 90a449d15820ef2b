// Suggests an `--upstream` flag for a local model server that was configured only as OpenAI's or Anthropic's base URL.

import { isLoopback } from '../../lib/runtime/loopback.ts';

/** The APIs of local model servers, by default port. */
const APIS: ReadonlyMap<string, string> = new Map([
  ['11434', 'ollama'],
  ['8080', 'llamacpp'],
  ['8000', 'vllm'],
]);

/**
 * Returns the flag for the server at `url`, with the other APIs that it might speak. Undefined unless the URL is on
 * loopback.
 */
export function ownServerFlag(upstream: string, url: URL): string | undefined {
  const hasLocalModels = upstream === 'openai' || upstream === 'anthropic';
  if (!hasLocalModels || !isLoopback(url.hostname.replace(/^\[|\]$/g, ''))) return undefined;
  const likely = APIS.get(url.port) ?? 'ollama';
  const others = [...APIS.values()].filter((api) => api !== likely).map((api) => `${api}+`);
  return `--upstream ${upstream}=${likely}+${url.href.replace(/\/+$/, '')} (or ${others.join(', ')})`;
}
