// Injects sidecars into the workloads of a YAML text. Documents without an injection stay unchanged, byte for byte.

import { type Document, isSeq, parseAllDocuments, visit } from 'yaml';
import type { Injection } from '../../operator/inject/injection.ts';
import { type JsonPatchOperation, stepsOf } from '../../operator/inject/json-patch.ts';
import { KUBECTL_SCHEMA } from '../policy/kubectl-schema.ts';
import { type FoundPod, findPods } from './workloads.ts';

/** What was decided about one pod. */
export type InjectedPod = { readonly found: FoundPod; readonly injection: Injection };

export type InjectedYaml =
  | { readonly kind: 'read'; readonly text: string; readonly pods: readonly InjectedPod[] }
  /** The text is not valid YAML. Each problem is one sentence. */
  | { readonly kind: 'invalid'; readonly problems: readonly string[] };

/** Puts sidecars into all pods of the text for which `inject` gives a patch. Comments stay. */
export function injectYaml(text: string, inject: (found: FoundPod) => Injection): InjectedYaml {
  const documents = parseAllDocuments(text, KUBECTL_SCHEMA);
  if (!Array.isArray(documents)) return { kind: 'read', text, pods: [] };
  const problems = documents.flatMap(({ errors }) => errors.map(({ message }) => message));
  if (problems.length > 0) return { kind: 'invalid', problems };
  const pods: InjectedPod[] = [];
  let end = 0;
  const parts = documents.map((document) => {
    const written = text.slice(end, document.range[2]);
    end = document.range[2];
    const decided = findPods(document.toJS()).map((found) => ({ found, injection: inject(found) }));
    pods.push(...decided);
    return injectDocument(document, written, decided);
  });
  return { kind: 'read', text: parts.join('') + text.slice(end), pods };
}

function injectDocument(document: Document, written: string, pods: readonly InjectedPod[]): string {
  const changes = pods.flatMap(({ found, injection }) =>
    injection.kind === 'injected' ? injection.patch.map((change) => ({ path: found.path, change })) : [],
  );
  if (changes.length === 0) return written;
  const changed = hasAlias(document) ? withoutAliases(document) : document;
  for (const { path, change } of changes) apply(changed, path, change);
  // White space before the document's marker is not part of the document, so it is copied.
  const before = /^\s*/.exec(written)?.[0] ?? '';
  return (
    before + changed.toString({ lineWidth: 0, flowCollectionPadding: false, indentSeq: !isFlush(written) })
  );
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

/** Are lists written without indentation, as kubectl does? */
function isFlush(text: string): boolean {
  return /^( *)[^\s#-][^\n]*:[ \t]*\n\1- /m.test(text);
}

function hasAlias(document: Document): boolean {
  let found = false;
  visit(document, {
    Alias: () => {
      found = true;
      return visit.BREAK;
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
