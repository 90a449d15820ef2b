// Bundles an example or a test program, so that it runs without the checkout.

import { join } from 'node:path';
import { build, type RolldownOutput } from 'rolldown';

/** Writes the program at `source`, a path in the checkout, with all that it imports to the ES module `file`. */
export function bundleSingleFile(source: string, file: string): Promise<RolldownOutput> {
  return build({
    input: join(import.meta.dirname, '../..', source),
    platform: 'node',
    output: { file, codeSplitting: false },
  });
}
