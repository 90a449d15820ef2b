// Classifies a pod by whether it needs a sidecar.

import type { LabelSet } from '../../../core/policy/value/selector.ts';
import { isProviderVariable } from '../../../core/providers/names.ts';
import { calledGatewayOf } from '../../inject/gateway-caller.ts';
import { type Container, imageNameOf, type Pod } from '../../inject/pod.ts';
import { POD_KEYS, readPodKey } from '../../inject/pod-keys.ts';

/**
 * - `system`: the pod can never get a sidecar, or is part of Flyball.
 * - `opted-in`, `opted-out`: by the pod's own label or annotation.
 * - `agent`, `opted-out-agent`: the pod has a model provider's environment variable.
 * - `gateway-caller`: a gateway governs the pod's calls.
 * - `database`: judged by its first container.
 * - `unknown`: the pod cannot be classified.
 */
export type PodRole =
  | 'opted-in'
  | 'opted-out'
  | 'system'
  | 'agent'
  | 'opted-out-agent'
  | 'gateway-caller'
  | 'database'
  | 'unknown';

/** The last path segment of database image names. Only exact matches count: `postgres-agent` may be an agent. */
const DATABASE_IMAGES: ReadonlySet<string> = new Set([
  ...['postgres', 'postgresql', 'pgvector', 'timescaledb', 'mysql', 'mariadb', 'cockroach'],
  ...['redis', 'redis-stack-server', 'valkey', 'memcached', 'etcd', 'mongo', 'mongodb', 'cassandra'],
  ...['elasticsearch', 'opensearch', 'clickhouse-server', 'neo4j', 'qdrant', 'weaviate', 'milvus', 'chroma'],
]);

/** The ports of PostgreSQL, PgBouncer, CockroachDB, MySQL, SQL Server, Oracle, Redis, Memcached, MongoDB and Cassandra. */
const DATABASE_PORTS: ReadonlySet<number> = new Set([
  5432, 6432, 26_257, 3306, 1433, 1521, 6379, 11_211, 27_017, 9042,
]);

/** Classifies a pod object from the API server. */
export function readPodRole(pod: Partial<Pod>): PodRole {
  const { metadata, spec } = pod;
  const labels = metadata?.labels ?? {};
  const annotations = metadata?.annotations ?? {};
  if (metadata?.namespace === 'kube-system' || 'kubernetes.io/config.mirror' in annotations) return 'system';
  const preference = readPreference(labels, annotations);
  if (preference === 'opted-in') return preference;
  if (calledGatewayOf(pod) !== undefined) return 'gateway-caller';
  const role = readContainerRole(spec?.containers ?? []);
  if (preference === undefined || role === 'database') return role;
  if (role === 'agent') return 'opted-out-agent';
  return labels['app.kubernetes.io/name'] === 'flyball' ? 'system' : preference;
}

function readContainerRole(containers: readonly Container[]): 'agent' | 'database' | 'unknown' {
  if (containers.some(({ env }) => env?.some(({ name }) => isProviderVariable(name)))) return 'agent';
  return isDatabase(containers[0]) ? 'database' : 'unknown';
}

/** Reads the pod's opt-in or opt-out. An invalid value does not opt the pod out. */
function readPreference(labels: LabelSet, annotations: LabelSet): 'opted-in' | 'opted-out' | undefined {
  const label = readPodKey(POD_KEYS.injectLabel, labels);
  const annotation = readPodKey(POD_KEYS.inject, annotations);
  if (label === undefined && annotation === undefined) return undefined;
  const saysNo = [label, annotation].some((read) => read?.kind === 'valid' && !read.value);
  return saysNo ? 'opted-out' : 'opted-in';
}

function isDatabase(container: Partial<Container> = {}): boolean {
  return (
    DATABASE_IMAGES.has(imageNameOf(container)) ||
    (container.ports ?? []).some((port) => DATABASE_PORTS.has(port.containerPort))
  );
}
