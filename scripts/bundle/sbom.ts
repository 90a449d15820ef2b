// The software bill of materials, in CycloneDX 1.6 (https://cyclonedx.org/docs/1.6/json/). It has no time and no serial
// number, so the same input makes the same file.

import type { BundledPackage } from './bundled-packages.ts';

/** The SBOM's file name, next to the bundle. */
export const SBOM_FILE = 'sbom.cdx.json';

export type Component = {
  readonly type: 'application' | 'library' | 'platform' | 'operating-system';
  readonly name: string;
  readonly version?: string;
  /** The package URL: https://github.com/package-url/purl-spec */
  readonly purl?: string;
  readonly cpe?: string;
  readonly licenses?: readonly [{ readonly expression: string }];
  readonly hashes?: readonly { readonly alg: 'SHA-256'; readonly content: string }[];
  readonly properties?: readonly { readonly name: string; readonly value: string }[];
};

/** The Node that runs the build, which is the one that Flyball runs on. Advisories name it by its CPE. */
export const NODE_COMPONENT: Component = {
  type: 'platform',
  name: 'node',
  version: process.versions.node,
  purl: `pkg:generic/node@${process.versions.node}`,
  cpe: `cpe:2.3:a:nodejs:node.js:${process.versions.node}:*:*:*:*:*:*:*`,
  licenses: [{ expression: 'MIT' }],
};

/** The component of a package. */
export function toComponent({ registry, name, version, license }: BundledPackage): Component {
  return {
    type: 'library',
    name,
    version,
    purl: `pkg:${registry}/${name.replace('@', '%40')}@${encodeURIComponent(version)}`,
    ...(license !== undefined && { licenses: [{ expression: license }] }),
  };
}

/** Serializes the SBOM for the product with this package manifest. */
export function toSbomText(
  { name, version, license }: { readonly name: string; readonly version: string; readonly license: string },
  components: readonly Component[],
): string {
  // Do not use pkg:npm, which would refer to whatever package has this name in the public registry.
  const purl = `pkg:generic/${name}@${version}`;
  const component: Component = {
    type: 'application',
    name,
    version,
    purl,
    licenses: [{ expression: license }],
  };
  const sbom = {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { component },
    components,
  };
  return `${JSON.stringify(sbom, undefined, 2)}\n`;
}
