// The chart of a release. Its default images are those in the release's registry, so it installs without values.

import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeTar } from '../image/tar.ts';
import type { Artifact, ReleaseBuild } from './release-build.ts';
import { ETCD_REPOSITORY, LOCAL_REGISTRY, VERSION } from './version.ts';

const ROOT = join(import.meta.dirname, '../..');

/** Writes the archive that `helm push` takes. */
export function writeChart({ registry, out, work }: ReleaseBuild): Artifact {
  const chart = join(work, 'chart/flyball');
  cpSync(join(ROOT, 'helm/flyball'), chart, { recursive: true });
  cpSync(join(ROOT, 'LICENSE'), join(chart, 'LICENSE'));
  for (const file of [join(chart, 'values.yaml'), join(chart, 'README.md')])
    writeFileSync(
      file,
      readFileSync(file, 'utf8')
        .replaceAll(`${LOCAL_REGISTRY}/`, `${registry}/`)
        .replaceAll(ETCD_REPOSITORY, `${registry}/etcd`),
    );
  const file = `flyball-${VERSION}-chart.tgz`;
  writeTar(join(out, file), join(work, 'chart'), ['flyball']);
  return { file, reference: `${registry}/charts/flyball:${VERSION}` };
}
