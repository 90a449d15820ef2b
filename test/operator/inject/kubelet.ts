// A minimal model of how the API server applies a patch and kubelet resolves a container's environment.

import { type JsonPatchOperation, stepsOf } from '../../../operator/inject/json-patch.ts';
import type { Container, EnvSource, EnvVariable, Pod } from '../../../operator/inject/pod.ts';

/** Returns a patched copy of the pod. */
export function patched(pod: Pod, patch: readonly JsonPatchOperation[]): Pod {
  const copy = structuredClone(pod);
  for (const { op, path, value } of patch) {
    const steps = stepsOf(path);
    const last = steps.pop() ?? '';
    // biome-ignore lint/suspicious/noExplicitAny: a pointer leads anywhere.
    const parent = steps.reduce<any>((value, step) => value[step], copy);
    if (op === 'replace' && !(last in parent)) throw new Error(`nothing to replace at ${path}`);
    if (op === 'remove') remove(parent, last);
    else if (op === 'add' && Array.isArray(parent)) parent.splice(Number(last), 0, value);
    else parent[last] = value;
  }
  return copy;
}

function remove(parent: Record<string, unknown>, step: string): void {
  if (!(step in parent)) throw new Error(`nothing to remove at ${step}`);
  if (Array.isArray(parent)) parent.splice(Number(step), 1);
  else delete parent[step];
}

/**
 * The data of ConfigMaps and Secrets, by `configMap/NAME` and `secret/NAME`. `fields` has the pod's own fields, and
 * `services` the variables that every container gets for the namespace's Services.
 */
export type ClusterData = Readonly<Record<string, Readonly<Record<string, string>>>>;

type ValueFrom = NonNullable<EnvVariable['valueFrom']>;

/** The variables that the processes of a container see. */
export function environmentOf({ env, envFrom }: Container, data: ClusterData): Record<string, string> {
  const seen = Object.fromEntries((envFrom ?? []).flatMap((source) => variablesOf(source, data)));
  for (const variable of env ?? []) {
    const value = variable.valueFrom
      ? lookUp(variable.valueFrom, data)
      : expand(variable.value ?? '', { ...data.services, ...seen });
    if (value !== undefined) seen[variable.name] = value;
  }
  return seen;
}

function variablesOf(
  { prefix = '', configMapRef, secretRef }: EnvSource,
  data: ClusterData,
): [string, string][] {
  const source = configMapRef == null ? `secret/${secretRef?.name}` : `configMap/${configMapRef.name}`;
  return Object.entries(data[source] ?? {}).map(([key, value]) => [prefix + key, value]);
}

function expand(value: string, seen: Record<string, string>): string {
  return value.replaceAll(/\$\$|\$\(([^)]*)\)/g, (text, name?: string) =>
    name === undefined ? '$' : (seen[name] ?? text),
  );
}

function lookUp(
  { configMapKeyRef, secretKeyRef, fieldRef }: ValueFrom,
  data: ClusterData,
): string | undefined {
  if (fieldRef != null) return data.fields?.[fieldRef.fieldPath];
  if (configMapKeyRef != null) return data[`configMap/${configMapKeyRef.name}`]?.[configMapKeyRef.key];
  return secretKeyRef ? data[`secret/${secretKeyRef.name}`]?.[secretKeyRef.key] : undefined;
}
