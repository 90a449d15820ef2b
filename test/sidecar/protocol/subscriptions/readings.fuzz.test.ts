import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { windowName } from '../../../../core/subscriptions/plan-window.ts';
import { readPlanEvent, readPlanHeaders } from '../../../../sidecar/protocol/subscriptions/readings.ts';
import { claudeWindow, codexWindow } from './headers.ts';

const readEvent = (event: unknown) => readPlanEvent(Buffer.from(JSON.stringify(event)));

it('reads the same window from every format, in any order and case of the headers', async () => {
  const positive = (max: number) => fc.integer({ min: 1, max });
  await fc.assert(
    fc.property(
      fc.nat(1_000),
      positive(200),
      positive(2 ** 31),
      fc.boolean(),
      (tenths, hours, reset, isOdd) => {
        const read = (headers: Record<string, string>) => {
          const entries = Object.entries(headers);
          return readPlanHeaders(
            isOdd
              ? entries
                  .reverse()
                  .flat()
                  .map((text) => text.toUpperCase())
              : entries.flat(),
          );
        };
        const usedPercent = tenths / 10;
        const expected = {
          windows: [{ usedPercent, lengthMs: hours * 3_600_000, resetsAtMs: reset * 1_000 }],
        };
        const secondary = { used_percent: usedPercent, window_minutes: hours * 60, reset_at: reset };
        expect(read(claudeWindow(`${hours}h`, tenths / 1_000, reset))).toEqual(expected);
        expect(read(codexWindow('codex-primary', usedPercent, hours * 60, reset))).toEqual(expected);
        expect(readEvent({ rate_limits: { secondary } })).toEqual(expected);
      },
    ),
  );
});

it('never throws, and gives windows only names that are safe in a header and a terminal', async () => {
  const any = fc.jsonValue({ maxDepth: 1 });
  const text = fc.string({ unit: 'binary-ascii' }).map((end) => `gpt-5${end}`);
  const limit = fc.oneof(
    any,
    fc.record({ primary: fc.record({ used_percent: any, reset_at: any }), secondary: any }),
  );
  const event = fc.record(
    {
      rate_limits: limit,
      metered_limit_name: any,
      limit_name: text,
      additional_rate_limits: fc.oneof(any, fc.dictionary(text, limit, { maxKeys: 2 })),
    },
    { requiredKeys: [] },
  );
  await fc.assert(
    fc.property(event, text, (fields, name) => {
      const headers = {
        ...claudeWindow(`7d_${name}`, name, 1),
        ...codexWindow('a-primary', 1, 1, 1),
        'x-a-limit-name': name,
      };
      const readings = [
        readEvent(fields),
        readPlanEvent(Buffer.from(name)),
        readPlanHeaders(Object.entries(headers).flat()),
      ];
      for (const window of readings.flatMap((reading) => reading?.windows ?? []))
        expect(windowName(window)).toMatch(/^[\w. -]{1,64}$/);
    }),
  );
});
