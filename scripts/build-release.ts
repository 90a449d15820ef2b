// Builds the files of a release in dist/release, after `make build`. Run: node scripts/build-release.ts REGISTRY [DOWNLOAD_URL]

import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SBOM_FILE } from './bundle/sbom.ts';
import { writeChart } from './release/chart.ts';
import { writeEtcdImage, writeFlyballImage } from './release/images.ts';
import { writePlugins } from './release/plugins.ts';
import { findProblems, writeIndex } from './release/release-build.ts';
import { VERSION } from './release/version.ts';

const ROOT = join(import.meta.dirname, '..');

const [registry = '', downloadUrl = ''] = process.argv.slice(2);
const problems = findProblems(registry, downloadUrl);
if (problems.length > 0) {
  console.error(problems.join('\n'));
  process.exit(2);
}

// The files must be readable by the images' user, whoever builds them.
process.umask(0o022);
const out = join(ROOT, 'dist/release');
rmSync(out, { recursive: true, force: true });
mkdirSync(out);
const build = { registry, out, work: mkdtempSync(join(tmpdir(), 'flyball-release-')) };
try {
  // The chart is last, so that it is published only after its images.
  const artifacts = [await writeFlyballImage(build), await writeEtcdImage(build), writeChart(build)];
  await writePlugins(build, downloadUrl);
  execFileSync('npm', ['pack', '--loglevel=error', '--ignore-scripts', '--pack-destination', out], {
    cwd: ROOT,
  });
  copyFileSync(join(ROOT, 'dist/bundle', SBOM_FILE), join(out, `flyball-${VERSION}.cdx.json`));
  await writeIndex(out, artifacts);
} finally {
  rmSync(build.work, { recursive: true });
}
for (const file of readdirSync(out).sort())
  console.log(
    `${(statSync(join(out, file)).size / 2 ** 20).toFixed(1).padStart(6)} MiB  dist/release/${file}`,
  );
