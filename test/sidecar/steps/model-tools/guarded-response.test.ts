// Tests what a guarded response writes to the agent, and when.

import { describe, expect, it } from 'vitest';
import { tools } from '../../../../sidecar/protocol/anthropic/messages/tools/dialect.ts';
import { openGuarded } from './recorded-response.ts';

const toEvent = (event: object): string => `data: ${JSON.stringify(event)}\n\n`;
const TEXT = toEvent({
  type: 'content_block_delta',
  index: 0,
  delta: { type: 'text_delta', text: 'a "tool_use"' },
});
const START = toEvent({
  type: 'content_block_start',
  index: 1,
  content_block: { type: 'tool_use', name: 'read' },
});
const STOP = toEvent({ type: 'content_block_stop', index: 1 });

describe('a guarded response', () => {
  it('forwards events without a tool call immediately, without copying', () => {
    const { response, writes } = openGuarded(tools, () => expect.unreachable());
    const pieces = [Buffer.from(TEXT + TEXT), Buffer.from(TEXT)];
    for (const [at, piece] of pieces.entries()) {
      response.write(piece);
      expect(writes).toHaveLength(at + 1);
      expect(writes[at]).toBe(piece);
    }
  });

  it.each([START, START.replace('tool_use', 'tool_\\u0075se')])(
    'finds a call after text, for any chunking: %j',
    (start) => {
      for (let cut = 0; cut < start.length; cut++) {
        const { response, writes } = openGuarded(tools, () => undefined);
        for (const piece of [TEXT, start.slice(0, cut), start.slice(cut), STOP, TEXT])
          response.write(Buffer.from(piece));
        expect(writes.map(String)).toEqual([TEXT]);
      }
    },
  );

  it('writes text only once if parsing fails in observe-only mode', () => {
    const { response, writes } = openGuarded(tools, () => expect.unreachable(), true);
    const pieces = [TEXT, TEXT, 'data: {"tool_use"\n\n', TEXT];
    for (const piece of pieces) response.write(Buffer.from(piece));
    expect(writes.map(String)).toEqual(pieces);
  });

  it('buffers only tool call events, and sends a keep-alive every five seconds', async () => {
    const held: (() => void)[] = [];
    const { response, writes } = openGuarded(tools, (_call, decided) => held.push(decided));
    const wait = (seconds: number): void => {
      for (let second = 0; second < seconds; second++) response.tick();
    };
    wait(9);
    response.write(Buffer.from(TEXT + START));
    wait(5);
    response.write(Buffer.from(STOP + TEXT));
    wait(9);
    await Promise.resolve(held[0]?.());
    wait(9);
    expect(writes.map(String)).toEqual([TEXT, tools.keepAlive, tools.keepAlive, START + STOP + TEXT]);
  });

  it('pauses the upstream while too much data is buffered behind a tool call, and then resumes reading', async () => {
    const held: (() => void)[] = [];
    const { response } = openGuarded(tools, (_call, decided) => held.push(decided));
    response.write(Buffer.from(START + STOP + TEXT.repeat(2_000)));
    expect(response.isBehind).toBe(true);
    const drained = new Promise<void>((resolve) => response.on('drain', resolve));
    held[0]?.();
    await drained;
    expect(response.isBehind).toBe(false);
  });

  it('forwards an unterminated call and all later data in observe-only mode', () => {
    const { response, writes, failures } = openGuarded(tools, () => expect.unreachable(), true);
    const pieces = [TEXT + START, TEXT.repeat(2_000), STOP.slice(0, 9)];
    for (const piece of pieces) response.write(Buffer.from(piece));
    for (let second = 0; second < 9; second++) response.tick();
    response.end(Buffer.from(STOP.slice(9)));
    expect([writes.join(''), failures]).toEqual([pieces.join('') + STOP.slice(9), []]);
  });

  it('fails on an unterminated call without writing any of it', () => {
    const { response, writes, failures } = openGuarded(tools, () => expect.unreachable());
    response.write(Buffer.from(START + TEXT.repeat(2_000)));
    expect([writes, failures]).toEqual([[], ['it is larger than --max-body (100000 bytes)']]);
  });
});
