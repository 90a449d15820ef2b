// Replays recorded requests through a sidecar, to a provider that caches the prefixes of all earlier prompts.

import { toCachedShare } from '../../../core/history/cache-usage.ts';
import { sumUsage } from '../../../sidecar/observe/records/usage-totals.ts';
import { sendCall } from '../../send-call.ts';
import { startGoverned } from '../../sidecar/governed.ts';
import { HEADERS } from '../../sidecar/steps/model-tools/forms.ts';
import { watching } from '../../sidecar/steps/runaways/loops.ts';
import { until } from '../../sidecar/until.ts';

/** The fields of all APIs that make up a prompt, in the order in which a model reads them. */
const PROMPT_FIELDS = [
  'tools',
  'system',
  'instructions',
  'systemInstruction',
  'messages',
  'input',
  'contents',
];

/** Claude Code's first system block changes in each request. Anthropic's API is assumed to read it as a header. */
const ATTRIBUTION = 'x-anthropic-billing-header:';

/** Cache markers are not part of a prompt, and a string equals a list of one text block. */
function promptOf(body: Buffer): string {
  const request = JSON.parse(String(body));
  return JSON.stringify(
    PROMPT_FIELDS.map((name) => request[name]),
    (key, value) => {
      if (key === 'cache_control' || (key === 'text' && String(value).startsWith(ATTRIBUTION)))
        return undefined;
      return key === 'content' && typeof value === 'string' ? [{ type: 'text', text: value }] : value;
    },
  );
}

/** The fraction of `earlier` that is a prefix of `prompt`. */
function sharedPart(earlier: string, prompt: string): number {
  let length = 0;
  while (length < earlier.length && earlier[length] === prompt[length]) length += 1;
  return length / earlier.length;
}

/** With `hasTimestamp`, each prompt is treated as if it began with a timestamp. */
export async function replay(path: string, bodies: readonly Buffer[], hasTimestamp: boolean) {
  const governed = await startGoverned({ policies: watching('Alert') });
  const total = () => sumUsage(governed.sidecar.usage());
  const sent: { readonly prompt: string; readonly tokens: number }[] = [];
  try {
    for (const body of bodies) {
      const prompt = `${hasTimestamp ? sent.length : ''}${promptOf(body)}`;
      const read = Math.max(0, ...sent.map((each) => each.tokens * sharedPart(each.prompt, prompt)));
      const before = total().inputTokens;
      const headers = { ...HEADERS, 'x-provider-cache-read-tokens': String(Math.floor(read)) };
      const response = await sendCall(governed.url + path, String(body), headers);
      const text = await response.text();
      if (!response.ok) throw new Error(`failed to replay a request to ${path}: ${text}`);
      const { inputTokens } = await until(total, (sum) => sum.inputTokens > before);
      sent.push({ prompt, tokens: inputTokens - before });
    }
    const { cacheLostMicros = 0, spendMicros } = total();
    const alerts = governed.runaways.filter((sentences) => sentences.includes('prompt cache')).length;
    return { cached: toCachedShare(total()), alerts, lostShare: cacheLostMicros / spendMicros };
  } finally {
    await governed.close();
  }
}
