// The same request in each API and each response format, without an SDK.

import { onTestFinished } from 'vitest';
import type { Api } from '../../../../examples/provider/script/script.ts';
import type { SidecarSettings } from '../../../../sidecar/settings/settings.ts';
import { sendCall } from '../../../send-call.ts';
import { createScriptedUpstream, everyUpstream } from '../../front-ends/http/scripted-upstream.ts';
import { type Governed, type GovernedOptions, policyOf, startGoverned } from '../../governed.ts';

export type Form = { readonly name: string; readonly api: Api; readonly path: string; readonly body: object };

const messages = [{ role: 'user', content: 'Tidy up.' }];
const GEMINI = '/gemini/v1beta/models/gemini-2.5-flash';

export const PLAIN = {
  anthropic: toForm('anthropic', '/anthropic/v1/messages', {
    model: 'claude-haiku-4-5',
    max_tokens: 900,
    messages,
  }),
  chat: toForm('chat', '/openai/v1/chat/completions', { model: 'gpt-4o-mini', messages }),
  responses: toForm('responses', '/openai/v1/responses', { model: 'gpt-4o-mini', input: messages }),
  gemini: toForm('gemini', `${GEMINI}:generateContent`, {
    contents: [{ role: 'user', parts: [{ text: 'Tidy up.' }] }],
  }),
};

export const STREAMED = {
  anthropic: toStream(PLAIN.anthropic),
  chat: toStream(PLAIN.chat),
  responses: toStream(PLAIN.responses),
  gemini: { ...PLAIN.gemini, name: 'gemini, streamed', path: `${GEMINI}:streamGenerateContent?alt=sse` },
};

export const LIST = { ...PLAIN.gemini, name: 'gemini, as a list', path: `${GEMINI}:streamGenerateContent` };

export const FORMS: readonly Form[] = [...Object.values(PLAIN), ...Object.values(STREAMED), LIST];

export const HEADERS = {
  'content-type': 'application/json',
  'anthropic-version': '2023-06-01',
  authorization: 'Bearer key',
};

function toForm(api: Api, path: string, body: object): Form {
  return { name: api, api, path, body };
}

function toStream(form: Form): Form {
  return { ...form, name: `${form.api}, streamed`, body: { ...form.body, stream: true } };
}

/** A policy that restricts `delete_*`, with these additional limits and fields. */
export function noDeletes(limits: readonly string[] = [], rest = ''): string {
  const calls = '{name: calls, unit: Requests, budget: {limit: 1M, period: Total}}';
  return policyOf([calls, ...limits], `  restrictedTools: ["delete_*"]\n${rest}`);
}

/** `noDeletes` in Shadow mode, alone and beside an enforced allowlist, which applies only to tool servers. */
export const SHADOW_NO_DELETES = {
  alone: noDeletes([], '  mode: Shadow\n'),
  besideAllowlist: `${noDeletes([], '  mode: Shadow\n')}---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: servers}
spec: {allowedTools: [read_file], governAgentTools: Named}
`,
};

/** Starts a sidecar that stops when the test ends. */
export async function start(options: Partial<GovernedOptions>): Promise<Governed> {
  const governed = await startGoverned({ policies: noDeletes(), ...options });
  onTestFinished(() => governed.close());
  return governed;
}

/** `answer` responds to the next request with a body (or an array of events), and resolves to that request. */
export async function startScripted(
  source: string | SidecarSettings['control'] = noDeletes(),
  parts: GovernedOptions['parts'] = {},
  toolServers: readonly (readonly [name: string, url: URL])[] = [],
) {
  const upstream = await createScriptedUpstream();
  onTestFinished(() => upstream.close());
  const [policies, control] = typeof source === 'string' ? [source, undefined] : [undefined, source];
  const governed = await start({
    policies,
    parts,
    settings: { control, upstreams: new Map([...everyUpstream(upstream), ...toolServers]) },
  });
  const answer = async (given: object | string, status = 200) => {
    const call = await upstream.next();
    const request = String(await call.body);
    const events =
      Array.isArray(given) && given.map((event) => `data: ${JSON.stringify(event)}\n\n`).join('');
    const body = events || (typeof given === 'string' ? given : JSON.stringify(given));
    const type = events ? 'text/event-stream' : 'application/json';
    await call.write(
      `HTTP/1.1 ${status} X\r\ncontent-type: ${type}\r\ncontent-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
    );
    return { text: request, ...JSON.parse(request || '{}') };
  };
  return { ...governed, upstream, answer };
}

/** The body contains whitespace, so that re-serialization is detectable. */
export function post(
  { url }: Pick<Governed, 'url'>,
  form: Form,
  more: object = {},
  init: { readonly body?: string | Buffer; readonly headers?: object; readonly signal?: AbortSignal } = {},
): Promise<Response> {
  const body = init.body ?? JSON.stringify({ ...form.body, ...more }, null, 1);
  return sendCall(url + form.path, body, { ...HEADERS, ...init.headers }, init.signal);
}

/** Sends a request and returns the full response body. */
export async function ask(...args: Parameters<typeof post>): Promise<string> {
  return (await post(...args)).text();
}
