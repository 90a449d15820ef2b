// Builds the image of Flyball without Docker. Run: node scripts/build-image.ts FILE.tar [NAME:TAG]

import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { APP_START, createAppLayer } from './image/app-layer.ts';
import { readFlyballLabels } from './image/labels.ts';
import { createNodeLayer } from './image/node-layer.ts';
import { writeImage } from './image/oci-image.ts';
import { IMAGE } from './release/version.ts';

const [file = 'flyball.tar', name = IMAGE] = process.argv.slice(2);
const folder = mkdtempSync(join(tmpdir(), 'flyball-layers-'));
try {
  const [node, app] = [join(folder, 'node'), join(folder, 'app')];
  createNodeLayer(node);
  await createAppLayer(app);
  await writeImage({ name, layers: [node, app], labels: readFlyballLabels(), ...APP_START }, file);
  console.log(`${name}: ${Math.round(statSync(file).size / 2 ** 20)} MiB in ${file}`);
} finally {
  rmSync(folder, { recursive: true });
}
