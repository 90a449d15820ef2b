// Injects sidecars into the workloads in a YAML file. Documents without an injection stay unchanged, except for byte
// order marks and CR line endings.

import { type Document, isAlias, isScalar, isSeq, visit } from 'yaml';
import { parseJsonText } from '../../core/common/json-text.ts';
import { isMap } from '../../core/common/plain-value.ts';
import type { Injection } from '../../operator/inject/injection.ts';
import { type JsonPatchOperation, stepsOf } from '../../operator/inject/json-patch.ts';
import type { Pod } from '../../operator/inject/pod.ts';
import { itemsOf } from '../policy/resource-list.ts';
import {
  describeError,
  errorsOf,
  findCause,
  readDocuments,
  type YamlDocument,
} from '../policy/yaml-document.ts';

/** The injection result for one pod. */
export type InjectedPod = { readonly found: FoundPod; readonly injection: Injection };

export type InjectedYaml =
  | { readonly kind: 'read'; readonly text: string; readonly pods: readonly InjectedPod[] }
  /** The text is not valid YAML. Each problem is one sentence. */
  | { readonly kind: 'invalid'; readonly problems: readonly string[] };

/** A pod or a pod template, with its path in the resource. */
type FoundPod = {
  readonly path: readonly (string | number)[];
  /** The pod. If it comes from a template, it includes the owner reference that the real pods will have. */
  readonly pod: Pod;
  /** The resource's kind and name, such as `Deployment coder`. */
  readonly resource: string;
  readonly namespace: string | undefined;
};

/** The path of the pod in each kind of resource. */
const POD_PATHS: Readonly<Record<string, readonly string[]>> = {
  'v1 Pod': [],
  'v1 ReplicationController': ['spec', 'template'],
  'apps/v1 Deployment': ['spec', 'template'],
  'apps/v1 StatefulSet': ['spec', 'template'],
  'apps/v1 DaemonSet': ['spec', 'template'],
  'apps/v1 ReplicaSet': ['spec', 'template'],
  'batch/v1 Job': ['spec', 'template'],
  'batch/v1 CronJob': ['spec', 'jobTemplate', 'spec', 'template'],
};

/** Injects a sidecar into every pod for which `inject` returns a patch. Preserves comments. */
export function injectYaml(text: string, inject: (found: FoundPod) => Injection): InjectedYaml {
  const documents = readDocuments(text);
  if (documents.length === 0) return { kind: 'read', text, pods: [] };
  const problems = documents.flatMap(problemsOf);
  if (problems.length > 0) return { kind: 'invalid', problems };
  const pods: InjectedPod[] = [];
  const parts = documents.map((document) => {
    const decided = findPods(document.parsed.toJS()).map((found) => ({ found, injection: inject(found) }));
    pods.push(...decided);
    return injectDocument(document, decided);
  });
  return { kind: 'read', text: parts.join(''), pods };
}

function problemsOf(document: YamlDocument): string[] {
  const { parsed, positionAt } = document;
  const cause = findCause(document);
  if (cause !== undefined) return [`line ${cause.line} has ${cause.description}`];
  const errors = errorsOf(document);
  if (errors.length > 0) return errors.map((error) => describeError(document, error));
  try {
    parsed.toJS();
    return [];
  } catch (error) {
    // The YAML library only detects invalid aliases and merges at this stage.
    const { line } = positionAt(parsed.range[0]);
    return [`the document at line ${line}: ${error instanceof Error ? error.message : error}`];
  }
}

function injectDocument({ parsed, text, span }: YamlDocument, pods: readonly InjectedPod[]): string {
  const written = text.slice(...span);
  const changes = pods.flatMap(({ found, injection }) =>
    injection.kind === 'injected' ? injection.patch.map((change) => ({ path: found.path, change })) : [],
  );
  if (changes.length === 0) return written;
  const changed = hasAlias(parsed) ? withoutAliases(parsed) : parsed;
  for (const { path, change } of changes) apply(changed, path, change);
  // White space before the document's marker is not part of the document, so it is copied.
  const before = /^\s*/.exec(written)?.[0] ?? '';
  // kubectl reads a file that begins with a brace as JSON, so JSON must stay JSON.
  if (parseJsonText(written) !== undefined) return `${before}${JSON.stringify(changed.toJS(), toExact, 2)}\n`;
  const options = { lineWidth: 0, flowCollectionPadding: false, indentSeq: !isFlush(written) };
  return before + changed.toString(options) + text.slice(parsed.range[2], span[1]);
}

function toExact(_key: string, value: unknown): unknown {
  // TypeScript does not declare `rawJSON` yet.
  return typeof value === 'bigint' ? Reflect.get(JSON, 'rawJSON')(String(value)) : value;
}

function apply(
  document: Document,
  path: FoundPod['path'],
  { op, path: pointer, value }: JsonPatchOperation,
): void {
  const steps = [...path, ...stepsOf(pointer)];
  const parent = document.getIn(steps.slice(0, -1), true);
  if (op === 'add' && isSeq(parent)) parent.items.splice(Number(steps.at(-1)), 0, document.createNode(value));
  else document.setIn(steps, document.createNode(value));
}

/** Whether lists are unindented, as in kubectl output. */
function isFlush(text: string): boolean {
  return /^( *)[^\s#-][^\n]*:[ \t]*\n\1- /m.test(text);
}

/** Whether the document contains an alias or a merge key. A path lookup cannot follow either of them. */
function hasAlias(document: Document): boolean {
  let found = false;
  visit(document, {
    Node: (_, node) => {
      found = isAlias(node) || (isScalar(node) && typeof node.value === 'symbol');
      return found ? visit.BREAK : undefined;
    },
  });
  return found;
}

/** Expands aliases, so that a change in one place does not affect others. Comments are lost. */
function withoutAliases(document: Document): Document {
  const copy = document.clone();
  copy.contents = copy.createNode(document.toJS(), { aliasDuplicateObjects: false });
  return copy;
}

/** Every pod of a resource or of a list. Resources without a pod or without containers are skipped. */
function findPods(resource: unknown): FoundPod[] {
  if (!isMap(resource)) return [];
  const { apiVersion, kind } = resource;
  const items = itemsOf(resource);
  if (items !== undefined)
    return items.flatMap((item, position) =>
      findPods(item).map((found) => ({ ...found, path: ['items', position, ...found.path] })),
    );
  const path = POD_PATHS[`${apiVersion} ${kind}`];
  const template = path?.reduce<unknown>((value, key) => (isMap(value) ? value[key] : undefined), resource);
  if (path === undefined || !isPod(template)) return [];
  const {
    generateName,
    name = generateName,
    namespace,
  } = (isMap(resource.metadata) ? resource.metadata : {}) as Record<string, string>;
  const ownerReferences = [{ kind: String(kind), name: name ?? '', controller: true }];
  const pod =
    path.length === 0 ? template : { ...template, metadata: { ...template.metadata, ownerReferences } };
  return [{ path, pod, resource: `${kind} ${name}`, namespace }];
}

/** Checks only the minimal structure of a pod. The API server validates the rest. */
function isPod(value: unknown): value is Pod {
  return isMap(value) && isMap(value.spec) && Array.isArray(value.spec.containers);
}
