// The Gemini paths at which a POST runs no model. They store or manage resources, or cancel paid work.

import { routePatterns } from '../route-patterns.ts';

const VERSION = '/v1(?:alpha|beta\\d?)?';

function below(...paths: readonly string[]): readonly RegExp[] {
  return routePatterns(...paths.map((path) => VERSION + path));
}

/**
 * The free POST paths. The following are not listed, because they cost money:
 * - cached contents, whose storage is billed by time
 * - chunks and imports into file search stores, whose text is embedded when it is stored
 * - batches, tuning and triggers, which start a later run
 */
export const FREE_POSTS = [
  ...below(
    '/agents',
    '/agents/templates',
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
  '/agents/ID',
  '/agents/templates/ID',
  '/corpora/ID',
  '/corpora/ID/documents/ID',
  '/corpora/ID/permissions/ID',
  '/credentials/ID',
  '/tunedModels/ID',
  '/tunedModels/ID/permissions/ID',
  '/webhooks/ID',
);
