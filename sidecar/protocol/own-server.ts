// Suggests how to name a model server on this machine that was given only as the address of OpenAI or Anthropic.

import { isLoopback } from '../../lib/runtime/loopback.ts';

/** The APIs of such servers, by the port on which each listens by default. */
const APIS: ReadonlyMap<string, string> = new Map([
  ['11434', 'ollama'],
  ['8080', 'llamacpp'],
  ['8000', 'vllm'],
]);

/** The flag that names the server at `url`, and the other APIs that it may have. Undefined unless it is on loopback. */
export function ownServerFlag(upstream: string, url: URL): string | undefined {
  const hasLocalModels = upstream === 'openai' || upstream === 'anthropic';
  if (!hasLocalModels || !isLoopback(url.hostname.replace(/^\[|\]$/g, ''))) return undefined;
  const likely = APIS.get(url.port) ?? 'ollama';
  const others = [...APIS.values()].filter((api) => api !== likely).map((api) => `${api}+`);
  return `--upstream ${upstream}=${likely}+${url.href.replace(/\/+$/, '')} (or ${others.join(', ')})`;
}
