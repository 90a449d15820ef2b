// Builds the request bodies that the benchmarks send.

const SENTENCE =
  'Compare the quarterly figures of the two plants and list what changed most, with a reason for each. ';

/** A chat completion request of about `bytes`, streamed or not. */
export function chatRequest(bytes: number, stream: boolean): string {
  const base = {
    model: 'gpt-4o-mini',
    ...(stream ? { stream: true } : {}),
    max_tokens: 200,
    messages: [
      { role: 'system', content: 'You are a careful analyst.' },
      { role: 'user', content: '' },
    ],
  };
  const textBytes = Math.max(0, bytes - JSON.stringify(base).length);
  const text = SENTENCE.repeat(Math.ceil(textBytes / SENTENCE.length)).slice(0, textBytes);
  const [system, user] = base.messages;
  return JSON.stringify({ ...base, messages: [system, { ...user, content: text }] });
}

/** Source code as a tool would return it, with many escapes and some non-ASCII characters. */
const FILE_TEXT =
  'export function size(path: string) {\n\t// Größe in Bytes, 大小 — see "notes\\size.md"\n\treturn stat(path).size;\n}\n'.repeat(
    12,
  );

const TOOLS = ['read_file', 'write_file', 'search'].map((name) => ({
  type: 'function',
  function: {
    name,
    description: SENTENCE,
    parameters: { type: 'object', properties: { path: { type: 'string' } }, required: ['path'] },
  },
}));

/**
 * Builds a late-conversation agent request of about `bytes`: tool definitions, plus one tool call and result per 2 KB.
 */
export function turnsRequest(bytes: number): string {
  const turn = (number: number): object[] => {
    const id = `call_${number}`;
    const call = { name: 'read_file', arguments: JSON.stringify({ path: `src/part-${number}.ts` }) };
    return [
      { role: 'assistant', content: SENTENCE, tool_calls: [{ id, type: 'function', function: call }] },
      { role: 'tool', tool_call_id: id, content: FILE_TEXT },
    ];
  };
  const turns = Math.round(bytes / Buffer.byteLength(JSON.stringify(turn(0))));
  const messages = [
    { role: 'user', content: SENTENCE },
    ...Array.from({ length: turns }, (_, at) => turn(at)).flat(),
  ];
  return JSON.stringify({ model: 'gpt-4o-mini', max_tokens: 200, tools: TOOLS, messages });
}
