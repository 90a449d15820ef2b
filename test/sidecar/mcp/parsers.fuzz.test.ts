// Fuzzes the parsers for tool bodies and MCP messages against JSON.parse.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { runToCompletion } from '../../../lib/runtime/slices.ts';
import { contradictsBody, findToolCall, readMcp } from '../../../sidecar/mcp/message.ts';
import { editLists } from '../../../sidecar/mcp/own-responses.ts';
import { MAX_KEYS, readJson } from '../../../sidecar/protocol/http/json-body.ts';
import { parseJson } from '../../../sidecar/protocol/json/json.ts';
import { MessageStream } from '../../../sidecar/protocol/response/edited-response.ts';
import { ANY_CHARACTER } from '../../any-character.ts';
import { damaged } from '../../damaged-text.ts';
import { inPieces } from '../protocol/cuts.ts';
import { rpcResult, toolCall } from './sdks/messages.ts';

const anyValue = fc.jsonValue({ maxDepth: 3 });
const toolLists = fc.array(fc.record({ name: fc.constantFrom('hidden', 'shown'), schema: anyValue }));
const pieceBytes = fc.integer({ min: 1, max: 80 });
const hide = (message: Buffer): Buffer => editLists(message, (name) => name === 'hidden');

function pass(stream: MessageStream, text: string, bytes: number): string {
  return Buffer.concat([
    ...inPieces(Buffer.from(text), bytes).map((piece) => stream.push(piece)),
    stream.flush(),
  ]).toString();
}

describe('readJson', () => {
  it('accepts exactly what JSON.parse accepts', async () => {
    await fc.assert(
      fc.property(damaged(fc.json({ maxDepth: 5 })), (text) => {
        expect(readJson(Buffer.from(text))?.value).toEqual(parseJson(Buffer.from(text)));
      }),
    );
  });

  it('never builds a document with more keys than the limit', () => {
    const withKeys = (count: number): Buffer => Buffer.from(`[${'{"a":1},'.repeat(count)}0]`);
    expect(readJson(withKeys(MAX_KEYS))).toBeDefined();
    expect(readJson(withKeys(MAX_KEYS + 1))).toBeUndefined();
  });

  it('detects a duplicate key at any depth and in any spelling', async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom('ks', 'KS', '\\u006bs', '\u212a\u017f'),
        anyValue,
        fc.nat(9),
        (key, value, depth) => {
          const text = `${'['.repeat(depth)}{"ks":${JSON.stringify(value)},"${key}":1}${']'.repeat(depth)}`;
          expect(readJson(Buffer.from(text))?.repeatDepth).toBe(depth + 1);
        },
      ),
    );
  });
});

describe('readMcp', () => {
  it('finds the tool that a server would call, or reports the body as unreadable', async () => {
    const calls = fc.tuple(fc.string(), anyValue).map(([name, value]) => toolCall(name, { value }));
    await fc.assert(
      fc.property(damaged(fc.oneof(calls, fc.json())), (text) => {
        const read = readMcp(readJson(Buffer.from(text)));
        if (read.kind === 'unreadable' || JSON.parse(text)?.method !== 'tools/call') return;
        expect(read).toMatchObject({ body: { messages: [{ tool: JSON.parse(text).params.name }] } });
      }),
    );
  });
});

describe('findToolCall', () => {
  it('finds the method in any letter case, escape and encoding', async () => {
    const spellingsOf = (letter: string) =>
      fc.constantFrom(
        ...[letter, letter.toUpperCase()].flatMap((each) => [
          each,
          `\\u00${each.charCodeAt(0).toString(16)}`,
        ]),
      );
    const methods = fc.tuple(...[...'tools/call'].map(spellingsOf)).map((letters) => letters.join(''));
    await fc.assert(
      fc.property(methods, fc.constantFrom('utf8', 'utf16le'), fc.string(), (method, encoding, before) => {
        expect(runToCompletion(findToolCall(Buffer.from(`${before}"${method}"`, encoding)))).toBe(true);
      }),
    );
  });
});

describe('contradictsBody', () => {
  it('decodes any base64-encoded tool name', async () => {
    const names = fc.oneof(fc.string({ unit: ANY_CHARACTER }), fc.constantFrom('a', '$&', '=?base64?YQ==?='));
    await fc.assert(
      fc.property(names, names, (inHeader, tool) => {
        const fields = ['mcp-name', `=?base64?${Buffer.from(inHeader).toString('base64')}?=`];
        const message = { id: 1, method: 'tools/call', params: {}, tool, args: {} };
        expect(contradictsBody(fields, { isBatch: false, messages: [message] })).toBe(inHeader !== tool);
      }),
    );
  });
});

describe('editLists', () => {
  it('leaves JSON valid', async () => {
    const lists = fc
      .tuple(fc.constantFrom('tools', 'resources'), toolLists)
      .map(([key, items]) => `[${rpcResult({ [key]: items })}]`);
    await fc.assert(
      fc.property(damaged(lists), (text) => {
        const edited = hide(Buffer.from(text));
        if (parseJson(Buffer.from(text)) !== undefined) expect(parseJson(edited)).toBeDefined();
      }),
    );
  });

  it('hides the tools in each message of a batch', async () => {
    await fc.assert(
      fc.property(fc.array(toolLists), fc.nat(1), (lists, indent) => {
        const toText = (all: typeof lists): string =>
          JSON.stringify(
            all.map((tools) => ({ result: { tools } })),
            null,
            indent,
          );
        const shown = lists.map((tools) => tools.filter(({ name }) => name === 'shown'));
        expect(parseJson(hide(Buffer.from(toText(lists))))).toEqual(JSON.parse(toText(shown)));
      }),
    );
  });

  it('adds the flyball://limits resource only to the last page', () => {
    const first = Buffer.from(rpcResult({ resources: [], nextCursor: 'a' }));
    const last = hide(Buffer.from(rpcResult({ resources: [], nextCursor: null })));
    expect(hide(first)).toBe(first);
    expect(parseJson(hide(last))).toMatchObject({ result: { resources: [{ uri: 'flyball://limits' }] } });
  });
});

describe('MessageStream', () => {
  it('passes unedited bytes through for any chunking and buffer limit', async () => {
    const texts = fc.string({
      unit: fc.constantFrom('data:', 'id: 1', ':', '\r', '\n', '{}', 'é', '\ufeff'),
      size: 'medium',
    });
    await fc.assert(
      fc.property(
        fc.constantFrom('json', 'events', 'text'),
        texts,
        pieceBytes,
        fc.nat(99),
        (form, text, bytes, bound) => {
          expect(pass(new MessageStream(form, hide, bound), text, bytes)).toBe(text);
        },
      ),
    );
  });

  it('removes only hidden tools from events of any form, and never buffers a complete event', async () => {
    await fc.assert(
      fc.property(
        toolLists,
        fc.constantFrom('\n', '\r', '\r\n'),
        fc.nat(1),
        pieceBytes,
        (tools, end, indent, bytes) => {
          const lines = JSON.stringify({ result: { tools } }, null, indent).split('\n');
          const event = ['id: 1', ...lines.map((line) => `data: ${line}`), '', ''].join(end);
          const stream = new MessageStream('events', hide, 1_000_000);
          const out = pass(stream, event + event, bytes);
          const data = out
            .split('id: 1')
            .slice(1)
            .map((each) => JSON.parse(each.replaceAll(/^data: /gm, '')));
          const expected = JSON.stringify({
            result: { tools: tools.filter(({ name }) => name === 'shown') },
          });
          expect(data.map((each) => JSON.stringify(each))).toEqual([expected, expected]);
          expect(stream.push(Buffer.from(event + event)).toString()).toBe(out);
        },
      ),
    );
  });
});
