// Suggests an `--upstream` flag when the OpenAI or Anthropic base URL may point to a self-hosted model server.

import { showUpstreamUrl } from '../../lib/agent-env/upstream-url.ts';
import { isLoopback } from '../../lib/runtime/loopback.ts';

/** The APIs of local model servers, by default port. */
const APIS: ReadonlyMap<string, string> = new Map([
  ['11434', 'ollama'],
  ['8080', 'llamacpp'],
  ['8000', 'vllm'],
]);

/**
 * Returns the suggested flag for the server at `url`, and mentions other APIs that the server might use. Returns
 * undefined if the server is remote and uses HTTPS, as a paid service does.
 */
export function ownServerFlag(upstream: string, url: URL): string | undefined {
  const hasLocalModels = upstream === 'openai' || upstream === 'anthropic';
  const isLocal = isLoopback(url.hostname.replace(/^\[|\]$/g, ''));
  if (!hasLocalModels || (!isLocal && url.protocol === 'https:')) return undefined;
  const likely = APIS.get(url.port) ?? (isLocal ? 'ollama' : 'vllm');
  const others = [...APIS.values()].filter((api) => api !== likely).map((api) => `${api}+`);
  return `--upstream ${upstream}=${likely}+${showUpstreamUrl(url.href, 'model')} (or ${others.join(', ')})`;
}
