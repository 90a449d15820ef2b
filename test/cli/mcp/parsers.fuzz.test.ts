// The readers of client configurations and of stdio lines.

import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { unwrapConfig, wrapConfig } from '../../../cli/mcp/config-wrap.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { readLines, withoutInnerReturns } from '../../../sidecar/mcp/stdio/lines.ts';
import { damaged } from '../../damaged-text.ts';
import { inPieces } from '../../sidecar/protocol/cuts.ts';
import { CONFIGS } from './configs.ts';

const WRAPPER = { command: '/bin/flyball', flags: [] };

describe('a configuration', () => {
  it.each(Object.entries(CONFIGS))(
    'mutated from %s is either rejected or round-trips unchanged',
    async (file, sample) => {
      const format = file.endsWith('toml') ? 'toml' : 'json';
      await fc.assert(
        fc.property(damaged(fc.constant(sample)), (text) => {
          let wrapped: string;
          try {
            wrapped = wrapConfig(text, format, WRAPPER).text;
          } catch (error) {
            expect(error).toBeInstanceOf(Problem);
            return;
          }
          expect(unwrapConfig(wrapped, format).text).toBe(text);
        }),
      );
    },
  );

  it('keeps its other settings, even if the client rewrites the file while its servers are wrapped', async () => {
    await fc.assert(
      fc.property(fc.array(fc.string()), fc.jsonValue({ maxDepth: 4 }), fc.nat(2), (args, env, indent) => {
        const text = JSON.stringify({ mcpServers: { 'a b': { env, args, command: 'npx' } } });
        const wrapped = JSON.parse(wrapConfig(text, 'json', WRAPPER).text);
        expect(wrapped.mcpServers['a b'].args).toEqual(['mcp', '--name', 'a_b', '--', 'npx', ...args]);
        expect(
          JSON.stringify(JSON.parse(unwrapConfig(JSON.stringify(wrapped, null, indent), 'json').text)),
        ).toBe(text);
      }),
    );
  });
});

describe('readLines', () => {
  it('returns the same lines for any chunking and drops oversized lines', async () => {
    const texts = fc.string({ unit: fc.constantFrom('a', 'é', '\r', '\n'), size: 'medium' });
    await fc.assert(
      fc.property(texts, fc.integer({ min: 1, max: 20 }), fc.nat(20), async (text, bytes, bound) => {
        const lines: unknown[] = [];
        for await (const line of readLines(Readable.from(inPieces(Buffer.from(text), bytes)), bound))
          lines.push(line && Buffer.concat(line).toString());
        const expected = text.match(/[^\n]*\n|[^\n]+/g) ?? [];
        expect(lines).toEqual(expected.map((line) => (Buffer.byteLength(line) > bound ? undefined : line)));
      }),
    );
  });
});

describe('withoutInnerReturns', () => {
  it('replaces carriage returns inside a line with spaces and changes no other bytes', async () => {
    const bytes = fc.array(fc.constantFrom(0x0d, 0x20, 0x61, 0x85, 0xc3, 0xff));
    await fc.assert(
      fc.property(bytes, fc.constantFrom('a\n', '\r\n', ''), (inner, end) => {
        const toLine = (start: number[]): Buffer => Buffer.concat([Buffer.from(start), Buffer.from(end)]);
        const expected = toLine(inner.map((byte) => (byte === 0x0d ? 0x20 : byte)));
        expect(withoutInnerReturns(toLine(inner))).toEqual(expected);
      }),
    );
  });
});
