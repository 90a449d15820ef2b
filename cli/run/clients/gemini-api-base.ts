// The setup for LiteLLM, which aider also uses. LiteLLM reads the Gemini base URL from its own variable,
// GEMINI_API_BASE, and expects the URL to include the API version.

import { addressOf, type NamedUpstreams } from '../../../lib/agent-env/base-urls.ts';
import { parseUpstreamUrl, type UpstreamUrl } from '../../../lib/runtime/name-parsers.ts';
import type { ClientSetup } from './client-setup.ts';

const VERSION = /\/v1(?:alpha|beta)?\/*$/;
const SECOND_ADDRESS = addressOf('gemini', 1);

/** Points GEMINI_API_BASE at the sidecar, unless the command keeps its own Gemini base URL. */
export const liteLlm: ClientSetup = ({ terminal: { env: own }, upstreams: named, isJoined, isCaptured }) => {
  const upstreams = isCaptured && !isJoined ? withGeminiApiBase(named, own) : named;
  return {
    upstreams,
    apply: ({ words, env }, { url, keeps }) => {
      const second = upstreams?.get(SECOND_ADDRESS);
      const isKept =
        own.GEMINI_API_BASE && second
          ? keeps(second)
          : env.GOOGLE_GEMINI_BASE_URL === own.GOOGLE_GEMINI_BASE_URL;
      return { words, env: isCaptured && !isKept ? { ...env, ...geminiApiBase(url, upstreams, own) } : env };
    },
  };
};

/** Adds the user's GEMINI_API_BASE to the named upstreams, as a second Gemini address. */
export function withGeminiApiBase(
  named: NamedUpstreams | undefined,
  env: NodeJS.ProcessEnv,
): NamedUpstreams | undefined {
  const parsed = parseUpstreamUrl(env.GEMINI_API_BASE?.replace(VERSION, '') ?? '');
  if (parsed.kind === 'invalid' || named?.has('gemini') || named?.has(SECOND_ADDRESS)) return named;
  return new Map<string, UpstreamUrl>([...(named ?? []), [SECOND_ADDRESS, parsed.url]]);
}

/**
 * Returns the GEMINI_API_BASE variable to set for the command. Returns no variable if setting it would send the calls
 * to a different host. `base` is a result of `agentUrl`.
 */
export function geminiApiBase(
  base: string,
  named: NamedUpstreams | undefined,
  { GEMINI_API_BASE: own, GOOGLE_GEMINI_BASE_URL: other }: NodeJS.ProcessEnv,
): NodeJS.ProcessEnv {
  if (named?.has('gemini') || !(own || other)) return { GEMINI_API_BASE: `${base}/gemini/v1beta` };
  if (!own || !named?.has(SECOND_ADDRESS)) return {};
  return { GEMINI_API_BASE: `${base}/${SECOND_ADDRESS}${VERSION.exec(own)?.[0] ?? ''}` };
}
