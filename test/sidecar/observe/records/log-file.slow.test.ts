import { appendFileSync, truncateSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createDecisionIds } from '../../../../sidecar/call/decision-id.ts';
import { readLogFile } from '../../../../sidecar/observe/records/log-file.ts';
import { LogFormat } from '../../../../sidecar/observe/records/log-format.ts';
import { heapBytes } from '../../../core/heap-bytes.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { CALL, decisionOf, settlementOf } from './log-samples.ts';

const format = new LogFormat();
let folder: Folder;
let file: string;

beforeEach(() => {
  folder = createFolder();
  file = folder.pathOf('ledger.log');
});

afterEach(() => folder.remove());

describe('a decision log file', () => {
  it('yields every decision with its settlement, regardless of read block boundaries', async () => {
    const ids = createDecisionIds(0, 1);
    const made = Array.from({ length: 3_000 }, () => ids.next());
    const lines = made.map((id, at) => {
      const late = made[at - 5];
      return (
        format.decision(decisionOf(id)) + (late === undefined ? '' : format.settlement(settlementOf(late)))
      );
    });
    const text = lines.join('');
    writeFileSync(file, text);
    // Check the line at each block boundary and its neighbours.
    const boundaries = [1, 2, 3, 4, 5, 6, 7].map((block) =>
      text.lastIndexOf('"decision"', block * 256 * 1_024),
    );
    const near = boundaries.flatMap((offset) => {
      const at = made.indexOf(text.slice(offset).match(/"id":"(\w+)"/)?.[1] ?? '');
      return [at - 6, at - 5, at - 4, at - 1, at, at + 1];
    });
    for (const at of [0, ...near, 2_994, 2_995, 2_999]) {
      const id = made[at] ?? '';
      const entry = await readLogFile(file, id);
      expect(entry?.decision.id).toBe(id);
      expect(entry?.settle?.id).toBe(at < 2_995 ? id : undefined);
    }
  });

  it('yields nothing for an unknown decision', async () => {
    const id = createDecisionIds(0, 1).next();
    writeFileSync(file, format.settlement(settlementOf(id)));
    expect(await readLogFile(file, id)).toBeUndefined();
    writeFileSync(file, '');
    expect(await readLogFile(file, id)).toBeUndefined();
  });

  it('is read even if it contains unrelated output, corrupt lines and overlong lines', async () => {
    const ids = createDecisionIds(0, 1);
    const [id, other] = [ids.next(), ids.next()];
    const parts = [
      `{"level":"info","msg":"${id}"}\n`,
      format.decision(decisionOf(id)).slice(0, 100),
      '\n',
      `${'x'.repeat(400_000)}${id}${'y'.repeat(400_000)}\n`,
      `{"pad":"${'z'.repeat(70_000)}",${format.decision(decisionOf(id, { revision: 99 })).slice(1)}`,
      format.decision(decisionOf(other, { call: { ...CALL, session: id } })),
      `2026-11-24T10:00:00Z stdout F ${format.decision(decisionOf(id))}`,
      `${'x'.repeat(300_000)}\n`,
      format.settlement(settlementOf(id)).trimEnd(),
    ];
    writeFileSync(file, parts.join(''));
    const entry = await readLogFile(file, id);
    expect(entry).toMatchObject({ decision: { id, revision: 12 }, settle: { id } });
  });

  it('is read with bounded memory, even if a line never ends', async () => {
    const id = createDecisionIds(0, 1).next();
    // A sparse file, so the zeros take no disk space.
    writeFileSync(file, '');
    truncateSync(file, 256 * 2 ** 20);
    appendFileSync(file, `\n${format.decision(decisionOf(id))}`);
    const maxBytes = 128 * 2 ** 20;
    const before = heapBytes();
    // Earlier files in this process may have left buffers behind.
    const buffersBefore = process.memoryUsage().arrayBuffers;
    let most = 0;
    const watch = setInterval(() => {
      // Garbage does not count, but collecting it is too slow for every sample.
      if (process.memoryUsage().arrayBuffers - buffersBefore > maxBytes)
        most = Math.max(most, heapBytes() - before);
    }, 1);
    expect((await readLogFile(file, id))?.decision.id).toBe(id);
    clearInterval(watch);
    expect(most).toBeLessThan(maxBytes);
  });

  it('causes an error if it is unreadable or the decision id is invalid', async () => {
    const id = createDecisionIds(0, 1).next();
    await expect(readLogFile(folder.pathOf('none'), id)).rejects.toMatchObject({ code: 'NOT_FOUND' });
    await expect(readLogFile(folder.path, id)).rejects.toMatchObject({ code: 'NOT_FOUND' });
    await expect(readLogFile(file, 'abc')).rejects.toMatchObject({ code: 'INVALID' });
  });
});
