import { expect, it } from 'vitest';
import { geminiApiBase, withGeminiApiBase } from '../../../cli/run/clients/gemini-api-base.ts';

const NAMED = new Map([['gemini', new URL('https://named.test')]]);

it.each([
  [{}, undefined, 'S/gemini/v1beta', undefined],
  [{ GOOGLE_GEMINI_BASE_URL: 'https://gw.test' }, undefined, undefined, undefined],
  [{ GEMINI_API_BASE: 'https://gw.test/g/v1alpha/' }, undefined, 'S/gemini.1/v1alpha/', 'https://gw.test/g'],
  [{ GEMINI_API_BASE: 'https://gw.test' }, undefined, 'S/gemini.1', 'https://gw.test/'],
  [{ GEMINI_API_BASE: 'no URL' }, undefined, undefined, undefined],
  [{ GEMINI_API_BASE: 'https://gw.test/v1beta' }, NAMED, 'S/gemini/v1beta', undefined],
])(
  "LiteLLM's Gemini calls keep their original host unless the user sets an upstream: %j",
  (env, named, value, second) => {
    const upstreams = withGeminiApiBase(named, env);
    expect([geminiApiBase('S', upstreams, env).GEMINI_API_BASE, upstreams?.get('gemini.1')?.href]).toEqual([
      value,
      second,
    ]);
  },
);
