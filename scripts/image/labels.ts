// The labels of our images: https://github.com/opencontainers/image-spec/blob/v1.1.0/annotations.md

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ETCD_VERSION, VERSION } from '../release/version.ts';

export type Labels = Readonly<Record<string, string>>;

const ROOT = join(import.meta.dirname, '../..');

/** The labels of the etcd image. They omit the commit, because several releases share one etcd image. */
export const ETCD_LABELS = toLabels({
  title: 'etcd',
  description: "etcd for Flyball's chart, built from unmodified sources",
  version: ETCD_VERSION,
  licenses: 'Apache-2.0',
  source: 'https://github.com/etcd-io/etcd',
});

/**
 * The labels of Flyball's image. `created` is the time of the commit, so that a rebuild gives the same image. It and
 * `revision` need a git checkout, and `source` needs the variables of GitHub Actions.
 */
export function readFlyballLabels(env = process.env): Labels {
  const { description, license } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const { GITHUB_SERVER_URL: server, GITHUB_REPOSITORY: repository } = env;
  return toLabels({
    title: 'Flyball',
    description,
    version: VERSION,
    licenses: license,
    revision: git('describe', '--always', '--abbrev=40', '--dirty', '--exclude=*'),
    created: git('log', '-1', '--format=%cI'),
    source: server && repository && `${server}/${repository}`,
  });
}

function toLabels(fields: Readonly<Record<string, string | undefined>>): Labels {
  return Object.fromEntries(
    Object.entries(fields).flatMap(([name, value]) =>
      value ? [[`org.opencontainers.image.${name}`, value]] : [],
    ),
  );
}

/** Returns what git prints, or undefined if it fails. */
function git(...words: readonly string[]): string | undefined {
  const { status, stdout } = spawnSync('git', words, { cwd: ROOT, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : undefined;
}
