// State shared by the release steps, and the two index files that scripts/publish-release reads.

import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hashFile } from '../image/oci-image.ts';

export type ReleaseBuild = {
  /** The registry, as HOST[:PORT][/PATH]. */
  readonly registry: string;
  /** The folder for the files of the release. */
  readonly out: string;
  /** A scratch folder, deleted afterwards. */
  readonly work: string;
};

/** A file of the release that goes to the registry, and its NAME:TAG there. */
export type Artifact = { readonly file: string; readonly reference: string };

/** Matches a registry address. The first segment needs a dot or a port, or it would name a Docker Hub account. */
const REGISTRY =
  /^(?:localhost|[a-z\d-]+(?=[.:])(?:\.[a-z\d-]+)*)(?::\d+)?(?:\/[a-z\d]+(?:[._-]+[a-z\d]+)*)*$/;

/** Validates the `make release` variables, and returns each problem with its fix. An empty `downloadUrl` is valid. */
export function findProblems(registry: string, downloadUrl: string): string[] {
  const problems: string[] = [];
  if (!REGISTRY.test(registry))
    problems.push(
      `REGISTRY is "${registry}": give HOST[:PORT][/PATH] in lower case, such as registry.example.com/platform`,
    );
  if (downloadUrl !== '' && !/^https?:\/\/[^\s?#]+$/.test(downloadUrl))
    problems.push(
      `DOWNLOAD_URL is "${downloadUrl}": give the URL of a folder, such as https://example.com/flyball`,
    );
  return problems;
}

/** Writes `artifacts.txt`, in the order of publication, and `SHA256SUMS`, which covers every other file. */
export async function writeIndex(out: string, artifacts: readonly Artifact[]): Promise<void> {
  writeFileSync(
    join(out, 'artifacts.txt'),
    artifacts.map(({ file, reference }) => `${file} ${reference}\n`).join(''),
  );
  const lines: string[] = [];
  for (const file of readdirSync(out).sort()) lines.push(`${await hashFile(join(out, file))}  ${file}\n`);
  writeFileSync(join(out, 'SHA256SUMS'), lines.join(''));
}
