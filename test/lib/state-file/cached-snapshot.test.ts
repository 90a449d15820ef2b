import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { CachedSnapshot } from '../../../lib/state-file/cached-snapshot.ts';
import { createFolder } from '../../folder.ts';
import { SILENT } from '../../silent-log.ts';

/** A snapshot of a number, which cannot be activated if it is negative. */
function open(saved: string) {
  const folder = createFolder({ number: saved });
  onTestFinished(() => folder.remove());
  const events: unknown[] = [];
  const snapshot = new CachedSnapshot<number>(
    { file: 'number', what: 'numbers', parse: JSON.parse, format: String },
    {
      folder: folder.path,
      log: { ...SILENT, warn: () => void events.push('warning') },
      onSave: () => void events.push('save'),
    },
  );
  snapshot.onChange((value) => {
    if (value < 0) throw new Error('negative');
    events.push(value);
  });
  const read = () => snapshot.flush().then(() => readFileSync(folder.pathOf('number'), 'utf8'));
  return { snapshot, events, read };
}

it('activates the saved snapshot without saving it again, and saves the next one', async () => {
  const { snapshot, events, read } = open('1');
  await snapshot.resume();
  expect(snapshot.value).toBe(1);
  snapshot.replace(2);
  expect([events, await read()]).toEqual([[1, 2, 'save'], '2']);
});

it.each(['{', '-1'])('ignores the saved text %s, which cannot be parsed or activated', async (text) => {
  const { snapshot, events } = open(text);
  await snapshot.resume();
  expect([snapshot.value, snapshot.file?.content, events]).toEqual([undefined, 'unusable', ['warning']]);
});

it('keeps the saved snapshot if a new one cannot be activated', async () => {
  const { snapshot, read } = open('1');
  expect(() => snapshot.replace(-1)).toThrow('negative');
  expect([snapshot.value, await read()]).toEqual([-1, '1']);
});
