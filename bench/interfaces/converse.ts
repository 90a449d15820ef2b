// Bedrock's ConverseStream. Its events are written as server-sent events, like those of the other APIs, and travel as the
// frames of an Amazon event stream.

import {
  CHECKSUM_BYTES,
  eventTypeOf,
  frameBytesAt,
  PRELUDE_BYTES,
  payloadAt,
  toFrame,
} from '../../sidecar/protocol/bedrock/event-stream/frame.ts';
import {
  argumentPieces,
  argumentsOf,
  FRESH_TOKENS,
  HISTORY,
  OUTPUT_TOKENS,
  obfuscationOf,
  SYSTEM,
  TASK,
  TEXT,
  type TurnApi,
  toolsWith,
  WORDS,
} from '../turn/workload.ts';

const MODEL = 'us.anthropic.claude-sonnet-4-6';
const SHELL = 'Bash';
const TOOLS = toolsWith(SHELL).map(({ parameters, ...tool }) => ({
  toolSpec: { ...tool, inputSchema: { json: parameters } },
}));

const toEvent = (type: string, json: string): string => `event: ${type}\ndata: ${json}\n\n`;

/** Bedrock pads each event, so that its length does not reveal the text. */
function toPadded(type: string, fields: object): string {
  return toEvent(type, JSON.stringify({ ...fields, p: obfuscationOf(JSON.stringify(fields)) }));
}

/** Returns the fields that report the usage of a response. */
export function toConverseUsage(inputTokens: number): object {
  const cacheReadInputTokens = Math.max(0, inputTokens - FRESH_TOKENS);
  return {
    usage: {
      inputTokens: inputTokens - cacheReadInputTokens,
      cacheReadInputTokens,
      outputTokens: OUTPUT_TOKENS,
      totalTokens: inputTokens + OUTPUT_TOKENS,
    },
    metrics: { latencyMs: 30 },
  };
}

export const CONVERSE: TurnApi<{ delta?: { text?: string; toolUse?: { input: string } } }> = {
  name: 'converse',
  provider: 'bedrock',
  path: `/model/${MODEL}/converse-stream`,
  model: MODEL,
  headers: (session, key) => ({ authorization: `Bearer ${key}`, 'x-session-id': session }),
  request: (session) => ({
    messages: [{ role: 'user', content: [{ text: `${TASK} ${session}` }] }, HISTORY],
    system: [{ text: SYSTEM }],
    inferenceConfig: { maxTokens: 32_000 },
    toolConfig: { tools: TOOLS },
  }),
  exchange: (toolUseId, text) => [
    {
      role: 'assistant',
      content: [
        { text: TEXT },
        { toolUse: { toolUseId, name: SHELL, input: JSON.parse(argumentsOf(toolUseId)) } },
      ],
    },
    { role: 'user', content: [{ toolResult: { toolUseId, content: [{ text }] } }] },
  ],
  opening: () => toPadded('messageStart', { role: 'assistant' }),
  wordEvents: WORDS.map((text) => toPadded('contentBlockDelta', { contentBlockIndex: 0, delta: { text } })),
  closing: (toolUseId, inputTokens) =>
    [
      toPadded('contentBlockStop', { contentBlockIndex: 0 }),
      toPadded('contentBlockStart', { contentBlockIndex: 1, start: { toolUse: { toolUseId, name: SHELL } } }),
      ...argumentPieces(toolUseId).map((input) =>
        toPadded('contentBlockDelta', { contentBlockIndex: 1, delta: { toolUse: { input } } }),
      ),
      toPadded('contentBlockStop', { contentBlockIndex: 1 }),
      toPadded('messageStop', { stopReason: 'tool_use' }),
      toPadded('metadata', toConverseUsage(inputTokens)),
    ].join(''),
  readDelta: ({ delta }) => delta?.text ?? delta?.toolUse?.input,
  endMark: 'totalTokens',
};

/** Returns the type and the JSON text of each server-sent event. */
export function splitEvents(events: string): { readonly type: string; readonly json: string }[] {
  return [...events.matchAll(/^event: (.*)\ndata: (.*)$/gm)].map(([, type = '', json = '']) => ({
    type,
    json,
  }));
}

export function encodeFrames(events: string): Buffer {
  return Buffer.concat(splitEvents(events).map(({ type, json }) => toFrame('event', type, json)));
}

/** The inverse of `encodeFrames`. */
export function decodeFrames(frames: Buffer): Buffer {
  let events = '';
  for (let at = 0; at < frames.length;) {
    const [payload, end] = [payloadAt(frames, at), at + frameBytesAt(frames, at)];
    if (end === at) throw new Error(`invalid frame at byte ${at} of an event stream`);
    const type = eventTypeOf(frames.subarray(at + PRELUDE_BYTES, payload));
    events += toEvent(type, frames.toString('utf8', payload, end - CHECKSUM_BYTES));
    at = end;
  }
  return Buffer.from(events);
}
