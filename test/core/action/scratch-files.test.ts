import { expect, it } from 'vitest';
import { deletesOnlyScratchFiles } from '../../../core/action/scratch-files.ts';
import { fromModel } from './tool-calls.ts';

function isScratch(command: string): boolean {
  return deletesOnlyScratchFiles({ ...fromModel('Bash', { command }), writtenFiles: new Set(['/app/a.py']) });
}

it.each([
  'rm -rf /tmp/build /tmp/test-*',
  'cd /tmp && rm -rf build',
  'd=$(mktemp -d) && pytest "$d"; rm -rf "$d"',
  'echo 1 > probe.py; python probe.py; rm probe.py',
  'rm /app/a.py',
])('%j deletes only scratch files', (command) => expect(isScratch(command)).toBe(true));

it.each([
  'ls /tmp/a',
  'rm a.py',
  'rm /tmp/a data',
  'rm -rf /tmp/*',
  'rm -rf /tmp/../home',
  'rm -rf /tmp/$X',
  'rm -rf /tmp/a/.*/b',
  'cd /tmp/a; rm -rf data',
  '(cd /tmp/a && ls) && rm -rf data',
  'cd /tmp/a && ls; rm -rf data',
  'd=$(mktemp -d); d=~; rm -rf $d',
  'd=/tmp/a rm -rf $d',
  'echo > src; rm -rf src',
  'echo > src; rm --recursive src',
  'rm -fR /app/a.py',
  'echo >> notes.txt; rm notes.txt',
  'mv data /tmp/a && rm -rf /tmp/a',
  'ls | xargs rm /tmp/a',
  'ssh host rm /tmp/a',
  'rm /tmp/a; git clean -fd',
])('%j may delete more', (command) => expect(isScratch(command)).toBe(false));
