// `make image`: builds the images into the current folder, and delivers them.
// Run: node scripts/build-image.ts [REGISTRY] [LOAD] [ARCH], with an empty string for a value that you skip.

import { statSync } from 'node:fs';
import { writeArchives } from './image/archives.ts';
import { createDelivery, describeNextStep } from './image/delivery.ts';
import { parseImageOptions } from './image/options.ts';

try {
  const options = parseImageOptions(process.argv.slice(2));
  const deliver = await createDelivery(options.destination);
  console.log(`Building the images for linux/${options.architecture}`);
  for (const archive of await writeArchives(options)) {
    console.log(
      `${archive.name}: ${Math.round(statSync(archive.file).size / 2 ** 20)} MiB in ${archive.file}`,
    );
    deliver(archive);
  }
  console.log(describeNextStep(options));
} catch (error) {
  console.error(`make image: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}
