// Evaluates the rules in helm/flyball/alerts.yaml with promtool.

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { createFolder } from '../folder.ts';
import { findProgram } from '../lib/notices/monitoring.ts';

export type Rule = {
  readonly alert?: string;
  readonly expr: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
};

export type Group = { readonly name: string; readonly rules: readonly Rule[] };

export const GROUPS: readonly Group[] = parse(
  readFileSync(new URL('../../helm/flyball/alerts.yaml', import.meta.url), 'utf8'),
).groups;

/** Runs `promtool test rules` on one group and returns the result. */
export function playRules(group: string, interval: string, tests: readonly object[]): Promise<string> {
  const folder = createFolder({
    'rules.yaml': JSON.stringify({ groups: GROUPS.filter(({ name }) => name === group) }),
    'test.yaml': JSON.stringify({ rule_files: ['rules.yaml'], evaluation_interval: interval, tests }),
  });
  onTestFinished(folder.remove);
  const words = ['test', 'rules', folder.pathOf('test.yaml')];
  const promtool = findProgram(['promtool'], 'prometheus');
  return new Promise((resolve) => execFile(promtool, words, (_, out, err) => resolve(out + err)));
}
