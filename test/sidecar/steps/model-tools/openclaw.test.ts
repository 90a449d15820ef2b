// Requests in the form of OpenClaw 2026.9.6. `make clients` runs the real one.

import { describe, expect, it } from 'vitest';
import { call, inTurn, say } from '../../../../examples/provider/script/script.ts';
import { sendCall } from '../../../send-call.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { readUsed } from '../../front-ends/http/books.ts';
import { type Governed, policyOf } from '../../governed.ts';
import { type Form, HEADERS, noDeletes, PLAIN, SHADOW_NO_DELETES, start } from './forms.ts';

useVirtualTime();

const runtime = (id: string) =>
  `Be helpful.\nRuntime: agent=main | session=agent:main:main | sessionId=${id} | host=laptop`;

const user = (content: string) => ({ role: 'user', content });

/** Request bodies with the system prompt where OpenClaw puts it. Each ends with `later`. */
const BODIES = {
  anthropic: (system, later) => ({ messages: [user('Hi.'), user(later)], system }),
  chat: (system, later) => ({ messages: [{ role: 'system', content: 'Hi.' }, user(system), user(later)] }),
  responses: (system, later) => ({ input: [{ role: 'developer', content: system }, user(later)] }),
  gemini: (system, later) => ({
    contents: [{ role: 'user', parts: [{ text: later }] }],
    systemInstruction: { parts: [{ text: system }] },
  }),
} satisfies Record<string, (system: string, later: string) => object>;

async function post({ url }: Governed, form: Form, fields: object, headers: object = {}) {
  const response = await sendCall(url + form.path, JSON.stringify({ ...form.body, ...fields }), {
    ...HEADERS,
    'user-agent': form.path.startsWith('/openai') ? 'OpenAI/JS 7' : 'undici',
    ...headers,
  });
  return { status: response.status, wait: response.headers.get('retry-after'), text: await response.text() };
}

describe.each(Object.values(PLAIN))('OpenClaw ($name)', (form) => {
  const ask = (governed: Governed, id: string, later = 'Go on.', headers = {}) =>
    post(governed, form, BODIES[form.api](runtime(id), later), headers);

  it('treats each conversation as one session regardless of later messages, unless a header sets the session', async () => {
    const limit = '{name: calls, per: [session], unit: Requests, budget: {limit: 1, period: Total}}';
    const governed = await start({ policies: policyOf([limit]) });
    expect((await ask(governed, 'a')).status).toBe(200);
    expect((await ask(governed, 'b')).status).toBe(200);
    expect((await ask(governed, 'a', runtime('c'))).status).toBe(429);
    expect((await ask(governed, 'a', 'Go on.', { 'flyball-session': 'own' })).status).toBe(200);
  });

  it.each(['rates: [{limit: 1, window: 1h}]', 'budget: {limit: 1, period: Total}'])(
    'gets denial wording that stops it from retrying, while other clients get the default wording: %s',
    async (rule) => {
      const governed = await start({ policies: policyOf([`{name: calls, unit: Requests, ${rule}}`]) });
      await ask(governed, 'a');
      const { text } = await ask(governed, 'a');
      expect(JSON.parse(text).error.message).toMatch(/^Usage limit: quota exceeded\. .*test\/calls/);
      expect(text).not.toContain('insufficient_quota');
      expect((await post(governed, form, {}, { 'user-agent': 'node' })).text).not.toContain('Usage limit');
    },
  );

  it.each([
    ['budget: {limit: 1, period: Day}', /^Usage limit: .* long-long.* It fits again in \d+ s/],
    ['rates: [{limit: 0, window: 1h}]', /^Usage limit: .* not allowed by long-long.* Do not repeat it/],
  ])(
    'gets a denial that is short enough to display, even with a long limit name: %s',
    async (rule, pattern) => {
      const name = 'long-'.repeat(12).concat('x');
      const policies = policyOf([`{name: ${name}, unit: Requests, ${rule}}`]).replace(
        'name: test',
        `name: ${name}.${name}.test`,
      );
      const governed = await start({ policies });
      await ask(governed, 'a');
      const { status, wait, text } = await ask(governed, 'a');
      const { message } = JSON.parse(text).error;
      expect([status, wait, message]).toEqual([429, null, expect.stringMatching(pattern)]);
      expect(message.length).toBeLessThanOrEqual(210);
    },
  );
});

describe('a wrapped tool call', () => {
  const ALL = '{name: tools, unit: ToolCalls, budget: {limit: 9, period: Total}}';
  const EXEC = { name: 'exec', description: 'Run JavaScript in OpenClaw code mode.', input_schema: {} };
  const offering = (tool: object) => ({ ...BODIES.anthropic(runtime('a'), 'Go on.'), tools: [tool] });
  const answering = (policies: string, ...calls: ReturnType<typeof call>[]) =>
    start({ policies, provider: { script: inTurn(calls, [say('Done.')]) } });

  it('counts once, while the wrapper tool needs no permission and counts only against limits that name the wrapper', async () => {
    const named = ALL.replace('name: tools', 'name: wrapped, match: {tools: [tool_call]}');
    const policies = policyOf([ALL, named], '  governAgentTools: All\n  allowedTools: [read]\n');
    const governed = await answering(policies, call('tool_call', { id: 'read', args: {} }));
    const { text } = await post(governed, PLAIN.anthropic, offering({ name: 'tool_call', input_schema: {} }));
    expect(text).not.toContain('was not run');
    expect(governed.provider.exchanges[0]?.conversation.tools).toEqual(['tool_call']);
    expect(await readUsed(governed)).toEqual({ tools: 1, wrapped: 1 });
  });

  it('is subject to an exec rule in code mode only if it calls the shell', async () => {
    const policies = policyOf([ALL], '  governAgentTools: All\n  restrictedTools: [exec]\n');
    const programs = ['await read({})', 'await exec({ command: "§" })'].map((code) => call('exec', { code }));
    const governed = await answering(policies, ...programs);
    const { text } = await post(governed, PLAIN.anthropic, offering(EXEC));
    expect(text).toContain('await read');
    expect(text).toContain('It calls exec, which is restricted.');
    expect(text).not.toContain('§');
    expect(governed.provider.exchanges[0]?.conversation.tools).toEqual(['exec']);
    expect(await readUsed(governed)).toEqual({ tools: 1 });
  });

  it('is not inferred from a shell call merely because the system prompt describes code mode', async () => {
    const policies = policyOf([ALL], '  restrictedActions: [DeleteFiles]\n');
    const governed = await answering(policies, call('exec', { command: 'rm §' }));
    const shell = offering({ ...EXEC, description: 'Run a command.' });
    const system = `${JSON.stringify(EXEC)} ${shell.system}`;
    expect((await post(governed, PLAIN.anthropic, { ...shell, system })).text).not.toContain('§');
  });

  it('is checked against restricted actions by its command when it invokes the shell', async () => {
    const calls = ['cat ¶', 'rm §'].map((command) => call('tool_call', { id: 'exec', args: { command } }));
    const governed = await answering(policyOf([ALL], '  restrictedActions: [DeleteFiles]\n'), ...calls);
    const { text } = await post(governed, PLAIN.anthropic, offering({ name: 'tool_call', input_schema: {} }));
    expect([text.includes('¶'), text.includes('§')]).toEqual([true, false]);
  });

  it.each([
    ['Enforce', false, noDeletes()],
    ['Shadow', true, SHADOW_NO_DELETES.alone],
    ['Shadow, beside an allowlist', true, SHADOW_NO_DELETES.besideAllowlist],
  ])(
    'is withheld if its tool cannot be determined, except in Shadow mode (mode: %s, forwarded: %s)',
    async (_mode, passes, policies) => {
      const program = call('exec', { code: 'const [tool] = await catalog.search("§"); await tool({})' });
      const governed = await answering(policies, program);
      expect((await post(governed, PLAIN.anthropic, offering(EXEC))).text.includes('§')).toBe(passes);
    },
  );
});
