// Finds the definitions of a container's variables, in a form that gives the sidecar the same values.

import { referenceVariable, withSource } from '../../lib/agent-env/container-variables.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import type { Container, EnvSource, EnvVariable } from './pod.ts';

/** The value of a variable, or a reference to it. */
export type Definition = Omit<EnvVariable, 'name'>;

/** A variable whose references to other variables are renamed for the sidecar. */
export type CopiedVariable = {
  /** The candidate definitions. The first one that exists applies. */
  readonly definitions: readonly Definition[];
  /** The variables that the sidecar needs to resolve the references. */
  readonly referenced: readonly EnvVariable[];
  /** Why the sidecar would not get the container's value, if so. */
  readonly problem: string | undefined;
};

/** What the kubelet expands: an escaped dollar sign, or a reference. */
const EXPANDED = /\$\$|\$\(([^)]*)\)/g;

/** The names that both a variable and a key of a ConfigMap may have. */
const NAME = /^[\w.-]{1,200}$/;

/** The variables that the kubelet gives every container for the Services of its namespace. */
const SERVICE_VARIABLE = /_(?:SERVICE_HOST$|PORT(?:_|$))/;

/** Bounds the work for one variable, which could otherwise double with each level of references. */
const MAX_REFERENCES = 32;

/** Reference types that resolve to the same value in every container of the pod. */
const COPIED = ['configMapKeyRef', 'secretKeyRef', 'fieldRef'];

/** Copies a variable, with the variables that it refers to with `$(NAME)`. */
export function copyVariable(container: Container, variable: string): CopiedVariable {
  const referenced: EnvVariable[] = [];
  let problem: string | undefined;
  let references = 0;

  const copy = (scope: Container, name: string): Definition[] =>
    definitionsOf(scope, name).map(({ value, valueFrom }) => {
      if (value !== undefined) return { value: renameIn(value, scopeBefore(scope, name)) };
      const [source = 'valueFrom'] = Object.keys(valueFrom ?? {});
      if (!COPIED.includes(source))
        problem ??= `depends on the ${source} of ${name}, which the sidecar cannot read`;
      return { ...(valueFrom && { valueFrom }) };
    });

  const renameIn = (value: string, scope: Container): string =>
    value.replaceAll(EXPANDED, (text, name?: string) => {
      if (name === undefined || !NAME.test(name)) return text;
      if (name.startsWith('FLYBALL_')) problem ??= `refers to ${name}, which injection sets`;
      else if (++references > MAX_REFERENCES) problem ??= 'has too many references';
      else return `$(${addReferenced(scope, name)})`;
      return text;
    });

  const addReferenced = (scope: Container, name: string): string => {
    const found = copy(scope, name);
    if (found.length === 0 && !scope.env?.some((each) => each.name === name)) {
      if (!SERVICE_VARIABLE.test(name)) problem ??= `refers to ${name}, which is not defined before it`;
      return name;
    }
    // If no source has the key, the sidecar gets what the container would: a Service's variable, or the unexpanded text.
    const last = { value: found.length === 0 ? '' : `$(${name})` };
    const definitions = found[0]?.value === undefined ? [...found, last] : found;
    const renamed = referenceVariable(name, digestOf([JSON.stringify(definitions)]));
    referenced.push(...definitions.map((each, at) => ({ name: withSource(renamed, at + 1), ...each })));
    return renamed;
  };

  const definitions = copy(container, variable);
  return { definitions, referenced, problem };
}

/** Whether a variable's literal value has one of these beginnings, also through a reference at its start. */
export function beginsWith(container: Container, name: string, starts: readonly string[]): boolean {
  let [scope, variable] = [container, name];
  for (let references = 0; references <= MAX_REFERENCES; references++) {
    const value = definitionsOf(scope, variable)[0]?.value ?? '';
    if (starts.some((start) => value.startsWith(start))) return true;
    const referenced = /^\$\(([^)]+)\)/.exec(value)?.[1];
    if (referenced === undefined) break;
    [scope, variable] = [scopeBefore(scope, variable), referenced];
  }
  return false;
}

/** The kubelet expands a value with `envFrom` and the entries of `env` that precede it. */
function scopeBefore(container: Container, name: string): Container {
  const env = container.env ?? [];
  return {
    ...container,
    env: env.slice(
      0,
      env.findLastIndex((variable) => variable.name === name),
    ),
  };
}

/**
 * Returns the candidate definitions of a variable in kubelet's order of precedence: `env`, then the last `envFrom`
 * source that has the key.
 */
export function definitionsOf({ env, envFrom }: Container, name: string): Definition[] {
  const own = env?.findLast((variable) => variable.name === name);
  const sources = (envFrom ?? []).toReversed().flatMap((source) => keyOf(source, name));
  if (own === undefined) return sources;
  if (own.valueFrom === undefined) return own.value ? [{ value: own.value }] : [];
  return [{ valueFrom: own.valueFrom }, ...sources];
}

/** Returns a reference to the `envFrom` key that would define this variable. The key may not exist. */
function keyOf({ prefix = '', configMapRef, secretRef }: EnvSource, name: string): Definition[] {
  const key = name.slice(prefix.length);
  if (!name.startsWith(prefix) || key === '') return [];
  const source = (configMapRef ?? secretRef)?.name;
  const reference = { ...(source !== undefined && { name: source }), key, optional: true };
  return [
    { valueFrom: configMapRef === undefined ? { secretKeyRef: reference } : { configMapKeyRef: reference } },
  ];
}
