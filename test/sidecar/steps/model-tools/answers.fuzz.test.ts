// Fuzzes mock responses, split and corrupted at any offset, and arbitrary requests.

import * as fc from 'fast-check';
import { beforeAll, describe, expect, it } from 'vitest';
import { call, inTurn, say, think } from '../../../../examples/provider/script/script.ts';
import { tools as anthropic } from '../../../../sidecar/protocol/anthropic/messages/tools/dialect.ts';
import { tools as gemini } from '../../../../sidecar/protocol/gemini/generate/tools/dialect.ts';
import { tools as chat } from '../../../../sidecar/protocol/openai/chat/tools/dialect.ts';
import { tools as responses } from '../../../../sidecar/protocol/openai/responses/tools/dialect.ts';
import { RequestDocument } from '../../../../sidecar/protocol/tool-calls/request-document.ts';
import { policyOf, startGoverned } from '../../governed.ts';
import { ask, FORMS, type Form } from './forms.ts';
import { openGuarded } from './recorded-response.ts';

const DIALECTS = { anthropic, chat, responses, gemini };
const ID = '0'.repeat(24);
const NOTICE = { id: ID, text: `[The tool x was not run. (flyball ${ID})]` };

const bodies = new Map<Form, string>();

beforeAll(async () => {
  const script = inTurn([
    think('Hm }"\\'),
    say('Grüße.'),
    call('read', { a: '¶' }),
    call('delete_file', { a: '§' }),
    say('So.'),
  ]);
  const governed = await startGoverned({
    policies: policyOf(['{name: a, unit: Concurrency, max: 9}']),
    provider: { script },
  });
  for (const form of FORMS) bodies.set(form, await ask(governed, form));
  await governed.close();
});

function filter(
  { api }: Form,
  body: string,
  cuts: readonly number[],
  rule: 'restricts' | 'passes' | 'allows' | 'watches',
) {
  const { response, writes, failures } = openGuarded(
    DIALECTS[api],
    ({ names }, decided) =>
      decided(
        (rule === 'restricts' || rule === 'passes') && names[0] !== 'read' ? { notice: NOTICE } : undefined,
      ),
    rule === 'watches',
    ([name]) => rule === 'watches' || (rule === 'passes' && name === 'read'),
  );
  const bytes = Buffer.from(body);
  let from = 0;
  for (let at = 0; cuts.length > 0 && from < bytes.length; at++) {
    const to = from + (cuts[at % cuts.length] || sizeOfEvent(bytes.subarray(from)));
    response.write(bytes.subarray(from, to));
    from = to;
  }
  response.end(bytes.subarray(from));
  return { output: Buffer.concat(writes).toString(), failures };
}

function sizeOfEvent(bytes: Buffer): number {
  return /^.*?(\n\r?\n|\r\r|$)/s.exec(bytes.toString('latin1'))?.[0].length ?? 1;
}

const forms = fc.constantFrom(...FORMS);
/** Chunk sizes. 0 means up to the end of an event, which is how providers write. */
const cuts = fc.array(fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 400 })));

const WORDS = [
  ...'type role content parts text id name index delta item response output message choices candidates tool_calls function'.split(
    ' ',
  ),
  ...'assistant model user tool_use thinking signature functionCall function_call reasoning namespace mcp allowed_tools tools'.split(
    ' ',
  ),
  ...['__proto__', 'toString', NOTICE.text, `msg_flyball${ID}`],
];
const word = fc.constantFrom(...WORDS);
const value = fc.anything({
  key: word,
  values: [word, fc.integer(), fc.constant(null), fc.boolean()],
  maxDepth: 3,
});

/** Each edit replaces a string or number, or inserts arbitrary text. */
const edits = fc.array(
  fc.tuple(
    fc.nat(),
    fc.oneof(
      { arbitrary: value.map((json) => ({ json })), weight: 4 },
      { arbitrary: fc.string(), weight: 1 },
    ),
  ),
  { maxLength: 4 },
);

function damage(body: string, [place, edit]: [number, string | { json: unknown }]): string {
  if (typeof edit === 'string')
    return body.slice(0, place % body.length) + edit + body.slice(place % body.length);
  const scalars = [...body.matchAll(/(?<=": ?)("(?:[^"\\]|\\.)*"|\d+|null)/g)];
  const { index = 0, 0: scalar = '' } = scalars[place % scalars.length] ?? {};
  return body.slice(0, index) + JSON.stringify(edit.json) + body.slice(index + scalar.length);
}

/**
 * Corruption can detach a fragment from its tool call, or turn a call into one of an unknown kind. Both are withheld,
 * although nothing is denied.
 */
function piecesIn(body: string): number {
  return body.split(/partial_json"|Call"|arguments"|arguments\.delta"/).length;
}

describe('a response', () => {
  it('has only its restricted call removed, for any chunking and line endings', async () => {
    await fc.assert(
      fc.property(forms, cuts, fc.constantFrom('\n', '\r\n', '\r'), (form, sizes, lineEnd) => {
        const body = (bodies.get(form) ?? '').replaceAll(/\r?\n/g, lineEnd);
        const { output } = filter(form, body, sizes, 'restricts');
        expect(output).toBe(filter(form, body, [], 'restricts').output);
        expect([output.includes('§'), output.includes('¶')]).toEqual([false, true]);
      }),
    );
  });

  it('has its restricted call removed if the call before it is passed on undecided', async () => {
    await fc.assert(
      fc.property(forms, cuts, (form, sizes) => {
        const { output, failures } = filter(form, bodies.get(form) ?? '', sizes, 'passes');
        expect([output.includes('§'), output.includes('¶'), failures]).toEqual([false, true, []]);
      }),
    );
  });

  it('is either forwarded unchanged or rejected as invalid JSON when it is corrupt and no call is withheld', async () => {
    await fc.assert(
      fc.property(forms, cuts, edits, fc.boolean(), (form, sizes, damages, isRestricted) => {
        const body = damages.reduce(damage, bodies.get(form) ?? '');
        const { output, failures } = filter(form, body, sizes, isRestricted ? 'restricts' : 'allows');
        if (failures.length > 0) expect(failures).toEqual(['it is not valid JSON']);
        else if (!isRestricted && piecesIn(output) === piecesIn(body)) expect(output).toBe(body);
        expect(filter(form, body, sizes, 'watches')).toEqual({ output: body, failures: [] });
      }),
    );
  });
});

describe('a request of any shape', () => {
  const parts = fc.oneof(value, fc.array(fc.record({ type: word, text: word, signature: word })));
  const history = fc.array(
    fc.record(
      { role: fc.constantFrom('assistant', 'model', 'user'), id: word, content: parts, parts },
      { requiredKeys: [] },
    ),
  );
  const names = fc.constantFrom(
    ...'messages input contents tools tool_choice toolConfig mcp_servers thread conversation'.split(' '),
  );
  const requests = fc.dictionary(names, fc.oneof(value, history));
  const withheld = { part: { type: 'tool_use', function: {}, functionCall: {} }, result: {}, callsBefore: 1 };

  it('stays valid JSON after any edit', async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(...Object.values(DIALECTS)),
        requests,
        fc.boolean(),
        (dialect, given, isKnown) => {
          const request = new RequestDocument(Buffer.from(JSON.stringify({ ...given, 'a"b': 1 }, null, 1)));
          dialect.restore(request, {
            messages: [],
            findByNotice: () => (isKnown ? withheld : undefined),
            findAfterThinking: () => [],
            hasUnmarked: true,
          });
          dialect.filterOffers(request, () => isKnown);
          dialect.toFollowUp(request, { id: 'a', parts: [{}], canContinue: true }, [{}]);
          expect(JSON.parse(String(request.toBytes()))).toMatchObject({ 'a"b': 1 });
        },
      ),
    );
  });
});
