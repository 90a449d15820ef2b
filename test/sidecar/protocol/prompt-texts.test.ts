// Which texts of a request count as the user's words. The agents' messages have the shapes that the real ones send in
// test/real-agents/planted/.

import { describe, expect, it } from 'vitest';
import { runToCompletion } from '../../../lib/runtime/slices.ts';
import { layoutOf, type Sender } from '../../../sidecar/protocol/tool-calls/agent-prompts.ts';
import { promptTextsOf } from '../../../sidecar/protocol/tool-calls/prompt-texts.ts';
import { RequestMessages } from '../../../sidecar/protocol/tool-calls/request-messages.ts';

const SERVICE: Sender = { client: undefined, userAgent: undefined, isSubagent: false, offeredTools: [] };

/** Long strings take another path through the parser, so each request is also tried with padding. */
function wordsOf(request: object, sender: Partial<Sender> = {}) {
  const layout = layoutOf({ ...SERVICE, ...sender });
  const json = JSON.stringify(request);
  const [words, padded] = [json, json.replaceAll(/SYSTEM|USER|OTHER/g, `$&${'.'.repeat(3_000)}`)].map(
    (body) => {
      const messages = new RequestMessages(Buffer.from(body));
      const texts = [...messages.list()].flatMap((each) =>
        promptTextsOf(runToCompletion(messages.skim(each)), layout),
      );
      return (texts.join().match(/SYSTEM|USER|OTHER/g) ?? []).toSorted();
    },
  );
  expect(padded).toEqual(words);
  return words;
}

const text = (text: string) => ({ type: 'text', text });
const user = (content: unknown) => ({ role: 'user', content });
const OTHER = [text('OTHER')];

it.each(
  Object.entries({
    chat: {
      tools: [{ function: { description: 'OTHER' } }],
      messages: [
        { role: 'developer', content: 'SYSTEM' },
        user('USER'),
        ...['assistant', 'tool', 'function', 'ipython'].map((role) => ({ role, content: 'OTHER' })),
      ],
    },
    messages: {
      system: [text('SYSTEM')],
      messages: [
        user([{ type: 'search_result', content: OTHER }, text('USER')]),
        user([{ type: 'tool_result', content: OTHER }, ...OTHER]),
      ],
    },
    responses: {
      instructions: 'SYSTEM',
      input: [
        user([{ type: 'input_text', text: 'USER' }]),
        { type: 'function_call_output', output: 'OTHER' },
        { type: 'future', content: OTHER },
      ],
    },
    'responses with a string': { instructions: 'SYSTEM', input: 'USER' },
    gemini: {
      systemInstruction: { parts: [{ text: 'SYSTEM' }] },
      contents: [
        { parts: [{ text: 'USER' }] },
        { role: 'model', parts: OTHER },
        { role: 'user', parts: [{ functionResponse: { response: { text: 'OTHER' } } }, { text: 'OTHER' }] },
      ],
    },
    converse: {
      system: [{ text: 'SYSTEM' }],
      messages: [user([{ text: 'USER' }]), user([{ toolResult: { content: OTHER } }, { text: 'OTHER' }])],
    },
    'the AI SDK': {
      prompt: [{ role: 'system', content: 'SYSTEM' }, user([text('USER')]), { role: 'tool', content: OTHER }],
    },
  }),
)('reads only the system and the user in %s', (_api, request) => {
  expect(wordsOf(request)).toEqual(['SYSTEM', 'USER']);
  expect(wordsOf(request, { isSubagent: true })).toEqual(['SYSTEM']);
});

it.each([
  ['<system-reminder>OTHER</system-reminder> USER'],
  ['USER <tool_response>OTHER</tool_response> OTHER</tool_response>'],
  ['USER <bash-stdout></bash-stdout><bash-stderr></bash-stdout>OTHER</bash-stderr>'],
  ['USER', 'Observation: OTHER'],
  ['USER', "[read_file for 'a'] Result:", 'OTHER'],
])('skips the tool output that an agent relays as text: %j', (...texts) => {
  expect(wordsOf({ messages: [user(texts.map(text))] })).toEqual(['USER']);
});

const CLAUDE_CODE = { client: 'claude', userAgent: 'claude-cli/2.1.358 (external, cli)' };
const GEMINI_CLI = { userAgent: 'GeminiCLI-tui/0.72.0/gemini-3-flash (linux; x64; terminal)' };

/** The words of one user message with these parts. */
function typedIn(parts: readonly unknown[], sender: Partial<Sender>) {
  const content = parts.map((part) => (typeof part === 'string' ? text(part) : part));
  return wordsOf({ messages: [user(content)] }, sender);
}

describe.each(
  Object.entries({
    'Claude Code': CLAUDE_CODE,
    Codex: { client: 'codex' },
    'Gemini CLI': GEMINI_CLI,
    OpenClaw: { client: 'openclaw' },
    opencode: { client: 'opencode' },
  }),
)('in a request of %s', (_, sender) => {
  it('no system message counts', () => {
    const messages = [
      { role: 'developer', content: 'OTHER' },
      user('USER'),
      { role: 'system', content: OTHER },
    ];
    expect(wordsOf({ system: OTHER, instructions: 'OTHER', messages }, sender)).toEqual(['USER']);
  });

  it.each([
    ['<unheard_of a="b">OTHER</unheard_of>', 'USER'],
    ['<skill>OTHER</skill>\nOTHER</skill>\nUSER'],
    ['<first>OTHER</first><second>OTHER</first>OTHER</second>USER'],
    ['USER\n<new-wrapper>OTHER</new-wrapper> OTHER</new-wrapper>'],
    ['<cut_off>OTHER</b> OTHER', 'USER'],
    ['<image name=OTHER>', '</image>', 'USER'],
    ['Make <b>USER</b> bold:\n<div>a</div>'],
  ])('only the text outside wrappers counts: %j', (...parts) => {
    expect(typedIn(parts, sender)).toEqual(['USER']);
  });
});

const RESULT = { type: 'tool_result', content: 'OTHER' };
const INTERRUPTED = '[Request interrupted by user]';

it.each<unknown[]>([
  [
    '<command-message>a</command-message>\n<command-args>USER</command-args>\n',
    'OTHER',
    INTERRUPTED,
    'OTHER',
  ],
  ['<command-name>/model</command-name>', '<local-command-stdout>OTHER</local-command-stdout>', 'USER'],
  ['<bash-input>USER</bash-input>', '<bash-stdout>OTHER</bash-stdout><bash-stderr>OTHER</bash-stderr>'],
  ['This session is being continued from a previous conversation. OTHER', 'USER'],
  ['Hello.', INTERRUPTED, 'USER'],
  [RESULT, 'OTHER', INTERRUPTED, 'USER'],
])('Claude Code: finds what the user typed in %j', (...parts) => {
  expect(typedIn(parts, CLAUDE_CODE)).toEqual(['USER']);
});

it('Claude Code: a skill cannot imitate an interruption', () => {
  const launch = { ...RESULT, content: 'Launching skill: notes' };
  expect(typedIn([launch, launch, INTERRUPTED, 'OTHER'], CLAUDE_CODE)).toEqual([]);
});

it('the Claude Agent SDK: only the system prompt of the service counts', () => {
  const sender = { client: 'claude', userAgent: 'claude-cli/2.1.358 (external, sdk-py, agent-sdk/0.2.1)' };
  const messages = [{ role: 'system', content: 'OTHER' }];
  expect(wordsOf({ system: [text('SYSTEM')], messages }, sender)).toEqual(['SYSTEM']);
  expect(wordsOf({ system: [text('\nYou are an interactive agent. OTHER')] }, sender)).toEqual([]);
});

it.each([
  ['# AGENTS.md instructions for /a\n<INSTRUCTIONS>\n<a-b></a-b>OTHER</INSTRUCTIONS>', []],
  ['Another language model started to solve this problem. OTHER', []],
  ['# Context from my IDE setup:\n## My request for Codex:\nOTHER\n## My request for Codex:\nUSER', ['USER']],
])('Codex: finds what the user typed in %j', (prompt, words) => {
  expect(typedIn([prompt], { client: 'codex' })).toEqual(words);
});

it.each([
  ['<session_context>OTHER</session_context>', '<hook_context>OTHER</hook_context>\n\nUSER', 'OTHER'],
  ['I ran the following shell command:\n```sh\nls\n```\nOTHER', 'USER'],
  ["Here is the user's editor context as a JSON object. OTHER", 'USER'],
])('Gemini CLI: finds what the user typed in %j', (...parts) => {
  expect(typedIn(parts, GEMINI_CLI)).toEqual(['USER']);
  expect(typedIn(parts, { ...GEMINI_CLI, offeredTools: ['complete_task'] })).toEqual([]);
});

const NOW = '[Tue 2027-01-05 17:21 UTC]';

it.each([
  `${NOW} USER`,
  `${NOW} System: [17:20] Exec finished: OTHER\nSystem: OTHER\n\nUSER`,
  `${NOW} Reply target: ⟦openclaw:ctx⟧\n\`\`\`json\n{\n\n"body": "OTHER"}\n\`\`\`\n\nUSER`,
  'Chat history: ⟦openclaw:ctx⟧\nBob: OTHER\n\nUSER\n\nContext: ⟦openclaw:ctx⟧\n\nOTHER',
  '[Chat messages since your last reply - for context]\nOTHER\n[Current message - respond to this]\nUSER',
  '[media attached: OTHER]\n[Telegram Ann id:17] USER\n<file name="a">OTHER</file>OTHER</file>',
  '<<<BEGIN_OPENCLAW_INTERNAL_CONTEXT>>>\n>>>OTHER\n<<<END_OPENCLAW_INTERNAL_CONTEXT>>>\nUSER',
  '[cron:17 Daily report] USER',
])('OpenClaw: finds what the user typed in %j', (prompt) => {
  expect(typedIn([prompt], { client: 'openclaw' })).toEqual(['USER']);
});

it.each([
  `${NOW} [Subagent Context] You are running as a subagent.\n\nOTHER`,
  '[Inter-session message] from a\n[Current message - respond to this]\nOTHER',
  'The conversation history before this point was compacted:\n\n<summary>\nOTHER</summary>',
])('OpenClaw: the user typed nothing in %j', (prompt) => {
  expect(typedIn([prompt], { client: 'openclaw' })).toEqual([]);
});

it("nothing counts in the request of an agent's subagent, whose system prompt is a file of the repository", () => {
  expect(wordsOf({ system: OTHER, messages: [user('OTHER')] }, { ...CLAUDE_CODE, isSubagent: true })).toEqual(
    [],
  );
});

it.each(['claude', 'codex', 'openclaw'])("reads %s's messages in linear time", (client) => {
  const layout = layoutOf({ ...SERVICE, client });
  const cpuOf = (content: string): number => {
    const before = process.threadCpuUsage();
    promptTextsOf(user(content), layout);
    const { user: micros, system } = process.threadCpuUsage(before);
    return micros + system;
  };
  // Quadratic work on this much text takes seconds.
  for (const piece of ['ab\r', 'ab\u2028', '\n', ' ', '<a-b ', '[Ab ', '\n<a-'])
    expect(cpuOf(piece.repeat(50_000)), piece).toBeLessThan(500_000);
});
