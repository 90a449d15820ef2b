import { expect, it } from 'vitest';
import { promptTextsOf } from '../../../sidecar/protocol/tool-calls/prompt-texts.ts';
import { RequestDocument } from '../../../sidecar/protocol/tool-calls/request-document.ts';

function wordsOf(request: object, isSubagent = false) {
  const texts = promptTextsOf(new RequestDocument(Buffer.from(JSON.stringify(request))), isSubagent);
  return [...texts]
    .join()
    .match(/SYSTEM|USER|OTHER/g)
    ?.sort();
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
        user([
          { type: 'tool_result', content: OTHER },
          { type: 'search_result', content: OTHER },
          text('USER'),
        ]),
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
      messages: [user([{ toolResult: { content: OTHER } }, { text: 'USER' }])],
    },
    'the AI SDK': {
      prompt: [{ role: 'system', content: 'SYSTEM' }, user([text('USER')]), { role: 'tool', content: OTHER }],
    },
  }),
)('reads only the system and the user in %s', (_api, request) => {
  expect(wordsOf(request)).toEqual(['SYSTEM', 'USER']);
  expect(wordsOf(request, true)).toEqual(['SYSTEM']);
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
