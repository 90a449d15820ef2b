// The Anthropic paths at which a POST runs no model. They store or manage resources, or cancel paid work.

import { routePatterns } from '../route-patterns.ts';

/**
 * The free POST paths. Paths that start or continue an Anthropic session, dream or deployment are excluded, because
 * those operations run a model.
 */
export const FREE_POSTS = routePatterns(
  '/agents',
  '/agents/ID',
  '/agents/ID/archive',
  '/compliance/review/cases/ID/respond',
  '/deployments/ID/(?:archive|pause)',
  '/dreams/ID/(?:archive|cancel)',
  '/environments',
  '/environments/*',
  '/files',
  '/memory_stores',
  '/memory_stores/*',
  '/messages/batches/ID/cancel',
  '/messages/count_tokens',
  '/organizations/*',
  '/sessions/ID',
  '/sessions/ID/archive',
  '/sessions/ID/resources',
  '/sessions/ID/resources/ID',
  '/sessions/ID/threads/ID/archive',
  '/skills',
  '/skills/*',
  '/tunnels',
  '/tunnels/*',
  '/user_profiles',
  '/user_profiles/*',
  '/vaults',
  '/vaults/*',
);
