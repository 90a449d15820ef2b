// Describes a model call using the names in the OpenTelemetry semantic conventions for generative AI. Spans and metrics
// share these names.

import { type Call, UNKNOWN } from '../../../core/call/call.ts';
import type { SettledCall } from '../../call/call-observer.ts';
import type { Provider } from '../../protocol/providers.ts';

export const OPERATIONS = ['chat', 'text_completion', 'generate_content', 'embeddings'] as const;

/** The operation, derived from the path suffix. A gRPC reservation has no path and counts as a chat. */
export function operationOf({ path }: Call): (typeof OPERATIONS)[number] {
  if (path.endsWith('/chat/completions')) return 'chat';
  if (path.endsWith('/completions')) return 'text_completion';
  if (path.endsWith('enerateContent')) return 'generate_content';
  return /(?:\/embeddings|mbedContents?)$/.test(path) ? 'embeddings' : 'chat';
}

export function providerOf({ upstream }: Call, providers: readonly Provider[]): string {
  return providers.find(({ name }) => name === upstream)?.genAiName ?? upstream;
}

/** Returns the name, or undefined if it is unknown. */
export function known(name: string): string | undefined {
  return name === UNKNOWN ? undefined : name;
}

/** The `error.type` of an allowed call; undefined if it succeeded. */
export function errorOf({ outcome, status, failure }: SettledCall): string | undefined {
  if (failure !== undefined) return failure;
  if (status >= 400) return String(status);
  if (outcome === 'complete') return undefined;
  return outcome === 'client-abort' || outcome === 'shutdown' ? 'aborted' : 'failed';
}
