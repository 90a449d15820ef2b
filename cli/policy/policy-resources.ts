// Finds the resources of one policy file that are meant as policies, and says in one line what else the file has.

import { isMap } from '../../core/common/plain-value.ts';
import type { Path } from '../../core/policy/finding.ts';
import { shortJson } from '../../core/policy/problem.ts';
import { readPolicyDocuments } from './earlier-reading.ts';
import { itemsOf } from './resource-list.ts';
import { type ExaminedDocument, isCause, lineOf, type YamlFinding } from './yaml-finding.ts';

/** A resource that is meant as a policy. `path` leads to it in its document. */
export type FileResource = { readonly data: unknown; readonly path: Path };

export type FileDocument = ExaminedDocument & { readonly resources: readonly FileResource[] };

type FileResources = {
  /** The documents that have at least one such resource. */
  readonly documents: readonly FileDocument[];
  /** Why the other documents cannot be read. */
  readonly errors: readonly YamlFinding[];
};

/** What every policy has, even with a misspelt `apiVersion` or `kind`. */
const OF_POLICY = /flyball|rate.?limit/i;

/** A file with more errors and no policy is not YAML at all, but a README or a template. */
const MAX_ERRORS = 10;

const MOVE = 'move it away from the policies';
const BINARY: YamlFinding = { kind: 'error', line: 1, message: `is no policy: it is not text; ${MOVE}` };

/** Reads the text of one file. A file that does not look like a policy at all gets one error. */
export function findPolicyResources(text: string): FileResources {
  const isMeant = OF_POLICY.test(text);
  if (!isMeant && text.includes('\0')) return { documents: [], errors: [BINARY] };
  const all = readPolicyDocuments(text);
  const sorted = all
    .filter(({ data }) => data !== undefined)
    .map((examined) => sortResources(examined, isMeant));
  const documents = sorted.map(({ document }) => document).filter(({ resources }) => resources.length > 0);
  const others = sorted.flatMap((one) => one.others);
  const errors = [
    ...all.flatMap(({ data, findings }) => (data === undefined ? findings : [])),
    ...others.slice(0, 1).map((first) => noPolicy(first, others.length)),
  ];
  const isOtherFormat = documents.length === 0 && (!isMeant || errors.length > MAX_ERRORS);
  return { documents, errors: isOtherFormat ? errors.slice(0, 1) : errors };
}

/** A resource that is not meant as a policy, and the line of its document. */
type Other = { readonly line: number; readonly data: unknown };

function sortResources(
  examined: ExaminedDocument,
  isMeant: boolean,
): { readonly document: FileDocument; readonly others: readonly Other[] } {
  // An invisible character may hide `apiVersion` and `kind`.
  const isHidden = isMeant && examined.findings.some(isCause);
  const isPolicy = ({ data }: FileResource): boolean => isHidden || isLikePolicy(data);
  const all = resourcesOf(examined.data);
  const line = lineOf(examined.document, examined.document.parsed.contents);
  return {
    document: { ...examined, resources: all.filter(isPolicy) },
    others: all.filter((resource) => !isPolicy(resource)).map(({ data }) => ({ line, data })),
  };
}

function resourcesOf(data: unknown): FileResource[] {
  return itemsOf(data)?.map((item, i) => ({ data: item, path: ['items', i] })) ?? [{ data, path: [] }];
}

function isLikePolicy(data: unknown): boolean {
  if (!isMap(data)) return false;
  const names = [data.apiVersion, data.kind].filter((name) => typeof name === 'string');
  if (names.some((name) => OF_POLICY.test(name))) return true;
  return typeof data.kind !== 'string' && ('spec' in data || 'metadata' in data);
}

function noPolicy({ line, data }: Other, count: number): YamlFinding {
  const more = count > 1 ? ` (the first of ${count} in this file)` : '';
  return { kind: 'error', line, message: `is no policy${more}: ${describe(data)}` };
}

function describe(data: unknown): string {
  const head = 'begin it with apiVersion: flyball.dev/v1alpha1 and kind: RateLimitPolicy';
  if (Array.isArray(data)) return `it is a list; ${MOVE}, or put a line --- between policies`;
  if (!isMap(data)) return `it is plain text; ${MOVE}`;
  if (typeof data.kind !== 'string') return `it has no kind; ${MOVE}, or ${head}`;
  return `its kind is ${shortJson(data.kind)}, not RateLimitPolicy or ClusterRateLimitPolicy; ${MOVE}`;
}
