// Carries what a user has added to an injected sidecar over to the sidecar that replaces it.

import { CALL_SETTINGS } from '../../lib/agent-env/call-settings.ts';
import { type JsonPatchOperation, pointer } from './json-patch.ts';
import type { Container } from './pod.ts';

/** The variables that injection sets only for some pods or settings. Once it no longer sets one, that one is removed. */
const OPTIONAL_VARIABLES: ReadonlySet<string> = new Set([
  'FLYBALL_AGENT_ALIAS',
  'FLYBALL_CONTAINERS',
  'FLYBALL_DECISION_LOG',
  'FLYBALL_FORWARD_PROXY',
  'FLYBALL_LABELS',
  'FLYBALL_NAMESPACE_LABELS',
  'FLYBALL_OTLP_ENDPOINT',
  'FLYBALL_OTLP_SIGNALS',
  'FLYBALL_POD_CAPTURE',
  'FLYBALL_POD_CAS',
  'FLYBALL_PROVIDER_KEYS',
  'FLYBALL_TASK_WEBHOOK_KEYS',
  'FLYBALL_TASK_WEBHOOKS',
  'FLYBALL_TRACE_RATIO',
  'FLYBALL_UPSTREAMS',
  ...Object.values(CALL_SETTINGS).map(({ env }) => env),
]);

/** Matches the names that `containerVariable` returns. */
const COPIED_VARIABLE = /^FLYBALL_\d+_/;

/** Injection mounts every volume at a path with this prefix. */
const MOUNT_PREFIX = '/var/run/flyball';

/** Injection sets one of these fields, depending on the settings. */
const STARTUP_FIELDS: ReadonlySet<string> = new Set(['startupProbe', 'lifecycle']);

/**
 * Returns the patch that adds the old sidecar's own variables, mounts and fields to the new one, which must be the
 * first init container. Whatever injection sets takes precedence.
 */
export function keepUserAdditions(old: Container, fresh: Container): JsonPatchOperation[] {
  const add = (value: unknown, ...steps: readonly (string | number)[]): JsonPatchOperation => ({
    op: 'add',
    path: pointer('spec', 'initContainers', 0, ...steps),
    value,
  });
  const append = (field: 'env' | 'volumeMounts', items: readonly unknown[] = []): JsonPatchOperation[] =>
    items.map((item, at) => add(item, field, (fresh[field]?.length ?? 0) + at));
  const isInjected = (name: string): boolean =>
    OPTIONAL_VARIABLES.has(name) ||
    COPIED_VARIABLE.test(name) ||
    fresh.env?.some((each) => each.name === name) === true;
  const variables = old.env?.filter(({ name }) => !isInjected(name));
  const mounts = old.volumeMounts?.filter(({ mountPath }) => !mountPath.startsWith(MOUNT_PREFIX));
  const fields = Object.entries(old).filter(([field]) => !(field in fresh) && !STARTUP_FIELDS.has(field));
  const preStop = old.lifecycle?.preStop;
  return [
    ...append('env', variables),
    ...append('volumeMounts', mounts),
    ...fields.map(([field, value]) => add(value, field)),
    ...(preStop ? [add({ ...fresh.lifecycle, preStop }, 'lifecycle')] : []),
  ];
}
