// Which long suites a change repeats, by the folder that it touches. CI runs for every change, so a row names only the
// suites that look closely at its folders. A file that no row covers repeats every suite.

import { listChangedSince } from '../release/commit.ts';
import { PART_FOLDERS } from './parts.ts';
import { SUITES } from './suites.ts';

/** `suites` are the first words of suites, so `clients` stands for every table. */
export type Scope = { readonly paths: readonly string[]; readonly suites: readonly string[] };

const CORE = 'test-all PART=core';
const SIDECAR = 'test-all PART=sidecar';
const CLI = 'test-all PART=cli';
const OPERATOR = 'test-all PART=operator';

export const SCOPES: readonly Scope[] = [
  { paths: ['core'], suites: [CORE, SIDECAR, 'fuzz'] },
  { paths: ['lib', 'examples'], suites: [CORE, SIDECAR, CLI, OPERATOR] },
  { paths: ['sidecar'], suites: [SIDECAR, 'fuzz', 'storms', 'soak'] },
  { paths: ['cli', 'web', ...PART_FOLDERS.cli], suites: [CLI] },
  { paths: ['clients', ...PART_FOLDERS.sidecar], suites: [SIDECAR] },
  { paths: PART_FOLDERS.operator, suites: [OPERATOR] },
  { paths: ['test', 'bench'], suites: [CORE] },
  // Tests run the commands and policies of these pages.
  { paths: ['docs/start', 'docs/guides', 'docs/kubernetes'], suites: [CORE, CLI, OPERATOR] },
  { paths: ['operator', 'cli/kube', 'cli/doctor'], suites: [OPERATOR, CLI, 'e2e'] },
  {
    paths: ['helm', 'crds', 'operator/kube', 'operator/backup', 'operator/clusters', 'operator/etcd-member'],
    suites: [OPERATOR, 'e2e', 'e2e-faults'],
  },
  {
    paths: [
      'core/lease',
      'sidecar/control',
      'operator/shards',
      'operator/sidecars',
      'operator/budgets',
      'operator/store',
      'lib/wire',
      'proto',
    ],
    suites: [
      CORE,
      SIDECAR,
      OPERATOR,
      'verify',
      'sim',
      'faults',
      'upgrade-test',
      'e2e-faults ONLY=faults/books.test.ts',
    ],
  },
  {
    paths: ['core/bucket', 'core/budgets', 'core/decide', 'core/estimate'],
    suites: [CORE, SIDECAR, 'fuzz', 'sim', 'sim-budgets'],
  },
  { paths: ['core/adaptive', 'sidecar/steps/adaptive'], suites: [CORE, SIDECAR, 'sim-adaptive'] },
  { paths: ['core/denial'], suites: [CORE, SIDECAR, 'clients TABLE=limits'] },
  {
    paths: ['core/action', 'core/address', 'sidecar/steps/model-tools', 'examples/policies'],
    suites: [CORE, SIDECAR, 'fuzz', 'clients TABLE=tools', 'clients TABLE=starter', 'clients TABLE=planted'],
  },
  { paths: ['core/budget-notes', 'sidecar/steps/notes'], suites: [SIDECAR, 'clients TABLE=notes'] },
  { paths: ['sidecar/protocol/json'], suites: [SIDECAR, 'fuzz', 'repeats'] },
  { paths: ['sidecar/identity'], suites: [SIDECAR, CLI, 'identity-test'] },
  { paths: ['sidecar/front-ends/gateway', 'sidecar/front-ends/join'], suites: [SIDECAR, CLI, 'e2e'] },
  { paths: ['sidecar/observe/otlp', 'lib/runtime/otlp'], suites: [SIDECAR, 'otel-test'] },
  {
    paths: ['sidecar/front-ends/capture', 'cli/capture', 'lib/agent-env'],
    suites: [SIDECAR, CLI, 'clients TABLE=capture', 'clients TABLE=pods', 'clients TABLE=differences'],
  },
  { paths: ['cli/run', 'lib/agent-env/own-hosts.ts'], suites: [CLI, 'clients TABLE=terminal'] },
  { paths: ['deploy'], suites: [CLI, 'openclaw-service'] },
  {
    paths: ['scripts/release', 'scripts/image', 'Dockerfile', 'examples/kubernetes'],
    suites: [CORE, OPERATOR, 'release-test'],
  },
  {
    paths: [
      'docs',
      'e2e',
      '.ci',
      '.github',
      'scripts/long-runs',
      'scripts/reference',
      'scripts/make/long-runs.mk',
      'stryker.config.json',
    ],
    suites: [],
  },
];

/** Whether a scope's name for suites, such as `clients`, includes this suite. */
export function includesSuite(name: string, suite: string): boolean {
  return `${suite} `.startsWith(`${name} `);
}

/** Returns the paths whose changes repeat a suite, besides those that no scope covers. */
export function pathsOf(suite: string): string[] {
  return SCOPES.filter(({ suites }) => suites.some((name) => includesSuite(name, suite))).flatMap(
    ({ paths }) => paths,
  );
}

/** Returns the suites that a change to a file repeats. The longest path that covers the file decides. */
export function suitesFor(file: string): readonly string[] {
  if (file.endsWith('.md') && !file.startsWith('docs/')) return [];
  const [path] = SCOPES.flatMap(({ paths }) => paths)
    .filter((each) => `${file}/`.startsWith(`${each}/`))
    .sort((a, b) => b.length - a.length);
  return path === undefined ? SUITES : SUITES.filter((suite) => pathsOf(suite).includes(path));
}

/** Whether no change between `commit` and HEAD repeats a suite. */
export function isUnaffectedSince(commit: string, suite: string): boolean {
  return listChangedSince(commit)?.every((file) => !suitesFor(file).includes(suite)) ?? false;
}
