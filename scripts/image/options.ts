// The variables of `make image`.

import { ARCHITECTURES } from '../release/platforms.ts';
import { findProblems } from '../release/release-build.ts';
import { LOCAL_REGISTRY } from '../release/version.ts';
import { OWN_ARCHITECTURE } from './oci-image.ts';

/** Where the images go after they are written to archives. Without `cluster`, the program uses its default cluster. */
export type Destination =
  | { readonly kind: 'archives' }
  | { readonly kind: 'registry' }
  | { readonly kind: 'nodes'; readonly program: 'kind' | 'minikube'; readonly cluster: string | undefined };

export type ImageOptions = {
  /** The first part of the images' names, as HOST[:PORT][/PATH]. */
  readonly registry: string;
  readonly architecture: string;
  readonly destination: Destination;
};

/**
 * Parses the values of REGISTRY, LOAD and ARCH, each of which is empty if it was not given.
 *
 * @throws Error with the fix, if a value is invalid.
 */
export function parseImageOptions([registry = '', load = '', arch = '']: readonly string[]): ImageOptions {
  if (arch !== '' && !ARCHITECTURES.some((known) => known === arch))
    throw new Error(`ARCH must be ${ARCHITECTURES.join(' or ')}, not "${arch}"`);
  return {
    registry: registry || LOCAL_REGISTRY,
    architecture: arch || OWN_ARCHITECTURE,
    destination: parseDestination(registry, load),
  };
}

function parseDestination(registry: string, load: string): Destination {
  if (registry !== '') {
    if (load !== '') throw new Error('REGISTRY cannot be combined with LOAD');
    const [problem] = findProblems(registry, '');
    if (problem !== undefined) throw new Error(problem);
    return { kind: 'registry' };
  }
  if (load === '') return { kind: 'archives' };
  const [, program, cluster] = /^(\w+)(?::(\w[\w.-]*))?$/.exec(load) ?? [];
  if (program !== 'kind' && program !== 'minikube')
    throw new Error(`LOAD must be kind, kind:CLUSTER, minikube or minikube:PROFILE, not "${load}"`);
  return { kind: 'nodes', program, cluster };
}
