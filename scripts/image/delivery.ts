// Gets the archives of `make image` to where a cluster finds them.

import type { Archive } from './archives.ts';
import { findContainerEngine } from './container-engine.ts';
import { isInstalled, runVisibly } from './host-programs.ts';
import type { Destination, ImageOptions } from './options.ts';

type Deliver = (archive: Archive) => void;

const LOADERS = {
  kind: { command: ['load', 'image-archive'], clusterFlag: '--name', list: 'get clusters' },
  minikube: { command: ['image', 'load'], clusterFlag: '--profile', list: 'profile list' },
} as const;

/**
 * Resolves to a function that delivers one archive. Rejects if the destination needs a program that is missing, so call
 * it before the build.
 */
export async function createDelivery(destination: Destination): Promise<Deliver> {
  switch (destination.kind) {
    case 'archives':
      return () => undefined;
    case 'registry':
      return createPush();
    case 'nodes':
      return createLoad(destination.program, destination.cluster);
  }
}

async function createLoad(program: keyof typeof LOADERS, cluster: string | undefined): Promise<Deliver> {
  if (!isInstalled(program)) throw new Error(`${program} not found in PATH: install it, or use REGISTRY`);
  const { command, clusterFlag, list } = LOADERS[program];
  const hint = `"${program} ${list}" lists your clusters; choose a running one with LOAD=${program}:NAME`;
  const where = cluster === undefined ? [] : [clusterFlag, cluster];
  // `minikube image load` skips nodes that are not running.
  if (program === 'minikube') runVisibly(program, ['status', ...where], { hint });
  const env = { KIND_EXPERIMENTAL_PROVIDER: await findContainerEngine(process.env), ...process.env };
  return ({ file }) => runVisibly(program, [...command, file, ...where], { hint, env });
}

async function createPush(): Promise<Deliver> {
  const engine = await findContainerEngine(process.env);
  const hint = `check that the repository exists, and that you have run "${engine ?? 'skopeo'} login"`;
  if (engine !== undefined)
    return ({ name, file }) => {
      runVisibly(engine, ['load', '--input', file]);
      runVisibly(engine, ['push', name], { hint });
    };
  if (!isInstalled('skopeo'))
    throw new Error('cannot push the images: start Docker or Podman, or install skopeo');
  return ({ name, file }) =>
    runVisibly('skopeo', ['copy', `docker-archive:${file}`, `docker://${name}`], { hint });
}

/** Unlike `helm install`, this also works after an installation has failed because the image was missing. */
const INSTALL =
  'helm upgrade --install flyball helm/flyball --namespace flyball --create-namespace --wait --reset-then-reuse-values';

/** What to run after the delivery. */
export function describeNextStep({ destination, registry }: ImageOptions): string {
  if (destination.kind === 'archives')
    return `No cluster has these images yet. To deliver them, run one of:
  make image LOAD=kind            # or LOAD=kind:CLUSTER
  make image LOAD=minikube        # or LOAD=minikube:PROFILE
  make image REGISTRY=HOST/PATH   # for any other cluster`;
  const values = destination.kind === 'registry' ? ` --set image.repository=${registry}/flyball` : '';
  return `To install Flyball, or to retry a failed installation:\n  ${INSTALL}${values}`;
}
