// Injects sidecars into the workloads in a YAML file. Documents without an injection stay unchanged, except for byte
// order marks and CR line endings.

import { type Document, isAlias, isScalar, isSeq, visit } from 'yaml';
import { parseJsonText } from '../../core/common/json-text.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import type { LabelSet } from '../../core/policy/value/selector.ts';
import { oddCharacterHint } from '../../lib/runtime/odd-character.ts';
import type { Injection } from '../../operator/inject/injection.ts';
import { type JsonPatchOperation, stepsOf } from '../../operator/inject/json-patch.ts';
import {
  describeError,
  errorsOf,
  findCause,
  readDocuments,
  type YamlDocument,
} from '../policy/yaml-document.ts';
import {
  type DocumentResource,
  type FoundPod,
  findPods,
  findResources,
  type SkippedResource,
} from './find-pods.ts';

/** The injection result for one pod. */
export type InjectedPod = { readonly found: FoundPod; readonly injection: Injection };

export type InjectedYaml =
  | {
      readonly kind: 'read';
      readonly text: string;
      readonly pods: readonly InjectedPod[];
      readonly skipped: readonly SkippedResource[];
    }
  /** The text is not valid YAML. Each problem is one sentence. */
  | { readonly kind: 'invalid'; readonly problems: readonly string[] };

/** The labels of each Namespace in a file, by its name. */
type DeclaredNamespaces = ReadonlyMap<string, LabelSet>;

/** Injects a sidecar into every pod for which `inject` returns a patch. Preserves comments. */
export function injectYaml(
  text: string,
  inject: (found: FoundPod, namespaces: DeclaredNamespaces) => Injection,
): InjectedYaml {
  const documents = readDocuments(text);
  if (documents.length === 0) return { kind: 'read', text, pods: [], skipped: [] };
  const problems = documents.flatMap(problemsOf);
  if (problems.length > 0) return { kind: 'invalid', problems };
  const read = documents.map((document) => ({ document, resources: findResources(document.parsed.toJS()) }));
  const namespaces = namespacesOf(read.flatMap(({ resources }) => resources));
  const pods: InjectedPod[] = [];
  const skipped: SkippedResource[] = [];
  const parts = read.map(({ document, resources }) => {
    const all = resources.flatMap(findPods);
    const decided = all
      .filter((found) => found.kind === 'pod')
      .map((found) => ({ found, injection: inject(found, namespaces) }));
    pods.push(...decided);
    skipped.push(...all.filter((found) => found.kind === 'skipped'));
    return injectDocument(document, decided);
  });
  return { kind: 'read', text: parts.join(''), pods, skipped };
}

function namespacesOf(resources: readonly DocumentResource[]): DeclaredNamespaces {
  const namespaces = resources.filter(
    ({ fields }) => fields.apiVersion === 'v1' && fields.kind === 'Namespace',
  );
  return new Map(
    namespaces.map(({ fields }) => {
      const { name, labels } = mapOf(fields.metadata);
      const pairs = Object.entries(mapOf(labels)).map(([key, value]) => [key, String(value ?? '')]);
      return [String(name), Object.fromEntries(pairs)];
    }),
  );
}

function problemsOf(document: YamlDocument): string[] {
  const { parsed, positionAt } = document;
  const cause = findCause(document);
  if (cause !== undefined) return [`line ${cause.line} has ${cause.description}`];
  const errors = errorsOf(document);
  // An invisible character, such as a no-break space, is the likely cause of the first error.
  const hint = errors.length > 0 ? oddCharacterHint(document.text) : '';
  if (errors.length > 0)
    return errors.map((error, at) => describeError(document, error) + (at === 0 ? hint : ''));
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
  // A path does not match a key that YAML reads as a number or a boolean. The copy has only string keys.
  const needsCopy = hasAlias(parsed) || pods.some(({ found }) => !parsed.hasIn(found.path));
  const changed = needsCopy ? withoutAliases(parsed) : parsed;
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
  // A key without a value counts as absent, but nothing can be set below it.
  for (let length = path.length + 1; length < steps.length; length++) {
    const above = document.getIn(steps.slice(0, length), true);
    if (isScalar(above) && above.value === null)
      document.setIn(steps.slice(0, length), document.createNode({}));
  }
  const parent = document.getIn(steps.slice(0, -1), true);
  if (op === 'remove') document.deleteIn(steps);
  else if (op === 'add' && isSeq(parent))
    parent.items.splice(Number(steps.at(-1)), 0, document.createNode(value));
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
