// The Gemini paths at which a POST runs no model. They store or manage resources, or cancel paid work.

import { routePatterns } from '../route-patterns.ts';

const VERSION = '/v1(?:alpha|beta\\d?)?';

function below(...paths: readonly string[]): readonly RegExp[] {
  return routePatterns(...paths.map((path) => VERSION + path));
}

/**
 * The free POST paths. They exclude storage that is billed by time (cached contents), text that is embedded when stored
 * (chunks, imports into file search stores), and requests that start a later run (batches, tuning, triggers).
 */
export const FREE_POSTS = [
  ...below(
    '/agents',
    '/batches/ID:cancel',
    '/corpora',
    '/corpora/ID/documents',
    '/corpora/ID/documents/ID/chunks:batchDelete',
    '/corpora/ID/permissions',
    '/credentials',
    '/fileSearchStores',
    '/files',
    '/files:register',
    '/interactions/ID/cancel',
    '/tunedModels/ID/operations/ID:cancel',
    '/tunedModels/ID/permissions',
    '/tunedModels/ID:transferOwnership',
    '/webhooks',
    '/webhooks/ID:(?:ping|rotateSigningSecret)',
  ),
  ...routePatterns(`/upload${VERSION}/files`),
];

/** The paths at which a PATCH is free. */
export const FREE_PATCHES = below(
  '/corpora/ID',
  '/corpora/ID/documents/ID',
  '/corpora/ID/permissions/ID',
  '/credentials/ID',
  '/tunedModels/ID',
  '/tunedModels/ID/permissions/ID',
  '/webhooks/ID',
);
