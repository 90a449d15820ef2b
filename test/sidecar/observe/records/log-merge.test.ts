import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createDecisionIds } from '../../../../sidecar/call/decision-id.ts';
import { LogFormat } from '../../../../sidecar/observe/records/log-format.ts';
import { mergeLogFiles } from '../../../../sidecar/observe/records/log-merge.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { decisionOf } from './log-samples.ts';

let folder: Folder;
beforeAll(() => {
  folder = createFolder();
});
afterAll(() => folder.remove());

async function merged(paths: readonly string[]): Promise<string[]> {
  return (await Array.fromAsync(mergeLogFiles(paths, 0))).flat().map(({ id, ts }) => `${ts} ${id}`);
}

describe('several decision log files', () => {
  it('are merged across the blocks in which they are read', async () => {
    const [format, ids] = [new LogFormat(), createDecisionIds(0, 1)];
    const all = Array.from({ length: 3_000 }, (_, wallMs) => ({ wallMs, id: ids.next() }));
    const paths = [0, 1].map((file) => {
      const own = all.filter(({ wallMs }) => Math.min(1, wallMs % 3) === file);
      folder.write(
        `long-${file}`,
        own.map(({ id, wallMs }) => format.decision(decisionOf(id, { wallMs }))).join('\n'),
      );
      return folder.pathOf(`long-${file}`);
    });
    expect(await merged(paths)).toEqual(all.map(({ wallMs, id }) => `${wallMs} ${id}`));
  });

  it('are merged by timestamp, with ties ordered by file name', async () => {
    const format = new LogFormat();
    const ids = createDecisionIds(0, 1);
    await fc.assert(
      fc.property(fc.array(fc.array(fc.nat(50), { maxLength: 12 }), { maxLength: 4 }), async (files) => {
        const written = files.map((times) =>
          times.toSorted((a, b) => a - b).map((wallMs) => ({ wallMs, id: ids.next() })),
        );
        const paths = written.map((lines, i) => {
          folder.write(
            `${i}`,
            lines.map(({ id, wallMs }) => format.decision(decisionOf(id, { wallMs }))).join(''),
          );
          return folder.pathOf(`${i}`);
        });
        const expected = written.flat().sort((a, b) => a.wallMs - b.wallMs);
        expect(await merged(paths)).toEqual(expected.map(({ id, wallMs }) => `${wallMs} ${id}`));
      }),
      { numRuns: 30 },
    );
  });

  it('are each read once, even if listed more than once', async () => {
    folder.write('twice', new LogFormat().decision(decisionOf(createDecisionIds(0, 2).next())));
    expect(await merged([folder.pathOf('twice'), folder.pathOf('twice')])).toHaveLength(1);
  });

  it('fail to merge if one is unreadable, and the error names its path', async () => {
    folder.write('there', '');
    await expect(merged([folder.pathOf('there'), folder.pathOf('gone')])).rejects.toThrow(
      `cannot read the decision log ${folder.pathOf('gone')}`,
    );
  });
});
