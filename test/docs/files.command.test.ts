// The commands of docs/reference/files.md.

import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { delimiter, dirname } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, expect, it } from 'vitest';
import { scriptOf } from '../../e2e/manual.ts';
import { createDecisionIds } from '../../sidecar/call/decision-id.ts';
import { LogFormat } from '../../sidecar/observe/records/log-format.ts';
import { FLYBALL } from '../cli/flyball.ts';
import { createFolder } from '../folder.ts';
import { policyOf } from '../sidecar/governed.ts';
import { decisionOf, settlementOf } from '../sidecar/observe/records/log-samples.ts';

const POLICY = policyOf(['{name: calls, unit: Requests, rates: [{limit: 10, window: 1m}]}']);
const ID = createDecisionIds(0, 1).next();
const format = new LogFormat();

const folder = createFolder({
  'decisions.jsonl.1.gz': gzipSync(format.decision(decisionOf(ID))),
  'decisions.jsonl': format.settlement(settlementOf(ID)),
});
for (const name of ['policies', 'more']) mkdirSync(folder.pathOf(name));
folder.write('policies/team.yaml', POLICY);
folder.write('more/other.yaml', POLICY.replace('test', 'other'));
afterAll(() => folder.remove());

function run(script: string): string {
  const env = { ...process.env, PATH: `${dirname(FLYBALL)}${delimiter}${process.env.PATH}` };
  return execFileSync('sh', ['-ec', script], { cwd: folder.path, env, encoding: 'utf8', stdio: 'pipe' });
}

it('the documented check commands report the policies as valid', () => {
  expect(run(scriptOf('docs/reference/files.md#check-policy-files'))).toMatch(
    /<stdin>: 1 policy.*\n(?:.*\n)*policies\/, more\/: 2 policies.*\n\{\n {2}"valid": true/,
  );
});

it('the documented log commands find a call in a compressed log file', () => {
  expect(run(scriptOf('docs/reference/files.md#decision-logs', { ID }))).toMatch(/from 1 calls.*ended ok/s);
});
