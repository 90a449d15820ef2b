// Anthropic's toolsets, whose calls are named by their action.

import { expect, it } from 'vitest';
import { PLAIN, post } from './forms.ts';
import { onlyOne, startWith, toMessage } from './tool-kinds.ts';

const BROWSER = { type: 'browser_toolset_20260801' };
const COMPUTER = { type: 'computer_toolset_20260801' };
const DONE = toMessage({ type: 'text', text: 'Done.' });
const READ = { type: 'tool_use', id: 'read', name: 'read', input: {} };
const ALL = 'governAgentTools: All';

const toAction = (toolset_name: string, name: string, id = name) => ({
  type: 'tool_use',
  id,
  name,
  toolset_name,
  input: {},
});
const idsOf = (text: string): string[] =>
  JSON.parse(text).content.flatMap(({ id }: { id?: string }) => id ?? []);

it.each([
  [['restrictedTools: [computer]'], ['b']],
  [['restrictedTools: [browser]'], ['c']],
  [['restrictedTools: [type]'], []],
  [['restrictedTools: [computer.type]'], ['b']],
  [['restrictedTools: [navigate]'], ['c', 'b']],
  [[`restrictedCalls: [{tools: [computer], when: 'call.args.action == "type"'}]`], ['b']],
  [[`restrictedCalls: [{tools: [computer], when: 'call.args.action == "key"'}]`], ['c', 'b']],
  [['allowedTools: [read, browser]', ALL], ['b']],
])('the policy %j allows only the toolset actions %j', async (fields, passed) => {
  const { exchange } = await startWith(fields);
  const calls = toMessage(READ, toAction('computer', 'type', 'c'), toAction('browser', 'type', 'b'));
  const { text } = await exchange(PLAIN.anthropic, { tools: [BROWSER, COMPUTER] }, calls);
  expect(idsOf(text)).toEqual(['read', ...passed]);
});

it('the result of a denied action names its toolset, now and in later requests', async () => {
  const { exchange } = await startWith(['restrictedTools: [javascript_exec]']);
  const first = await exchange(PLAIN.anthropic, {}, toMessage(toAction('browser', 'javascript_exec')), DONE);
  const [question, , results] = first.sent[1].messages;
  expect(results.content).toMatchObject([{ type: 'tool_result', toolset_name: 'browser', is_error: true }]);
  const messages = [question, { role: 'assistant', content: JSON.parse(first.text).content }, question];
  expect((await exchange(PLAIN.anthropic, { messages }, DONE)).sent[0].messages[2]).toEqual(results);
});

it('toolset actions that follow a denied action in the same response are withheld and not counted', async () => {
  const { exchange } = await startWith(['restrictedTools: [left_click]'], onlyOne('type'));
  const planned = toMessage(toAction('computer', 'left_click'), toAction('computer', 'type'));
  const { text, sent } = await exchange(
    PLAIN.anthropic,
    {},
    planned,
    toMessage(toAction('computer', 'type', 'again')),
  );
  expect(sent[1].messages[2].content[1].content).toContain(
    'an earlier action of the same toolset was denied',
  );
  expect(idsOf(text)).toEqual(['again']);
});

it('a toolset is kept when allowedTools lists some of its actions, and only the unlisted actions are hidden', async () => {
  const allowed = ['allowedTools: [navigate, read_page]', ALL];
  const tools = [{ ...BROWSER, configs: { navigate: { defer_loading: false } } }, COMPUTER];
  const shown = await (await startWith(allowed)).exchange(PLAIN.anthropic, { tools }, DONE);
  expect(shown.sent[0].tools).toEqual(tools);

  const hiding = await startWith([...allowed, 'hideRestrictedTools: true']);
  const [browser, ...others] = (await hiding.exchange(PLAIN.anthropic, { tools }, DONE)).sent[0].tools;
  expect(others).toEqual([]);
  expect(browser.configs).toMatchObject({
    navigate: { defer_loading: false },
    left_click: { enabled: false },
  });
  expect([browser.configs.navigate.enabled, browser.configs.read_page]).toEqual([undefined, undefined]);
});

it('a toolset is removed if all of its allowed actions are disabled by default', async () => {
  const { exchange } = await startWith(['allowedTools: [javascript_exec]', ALL, 'hideRestrictedTools: true']);
  expect((await exchange(PLAIN.anthropic, { tools: [BROWSER] }, DONE)).sent[0].tools).toBeUndefined();
});

it.each([
  [PLAIN.anthropic, BROWSER, 200],
  [PLAIN.anthropic, { type: 'wait_20261101', name: 'wait' }, 200],
  [PLAIN.anthropic, { type: 'web_fetch_20260318', name: 'web_fetch' }, 403],
  [PLAIN.responses, { type: 'video_read', execution: 'client' }, 200],
  [PLAIN.responses, { type: 'video_read', execution: 'server' }, 403],
])(
  'a strict limit denies a request with tools only if the provider runs one of them: %#',
  async (form, tool, status) => {
    const governed = await startWith(
      [],
      '{name: strict, unit: TotalTokens, reserve: Strict, budget: {limit: 9M, period: Total}}',
    );
    void governed.answer({});
    const cap = form.api === 'responses' ? { max_output_tokens: 99 } : {};
    expect(
      (await post(governed, form, { tools: [{ name: 'f', type: 'custom' }, tool], ...cap })).status,
    ).toBe(status);
  },
);
