// Finds the policy resources in a file. Any other content is reported in a one-line message.

import { isDeepStrictEqual } from 'node:util';
import { Scalar } from 'yaml';
import { isMap } from '../../core/common/plain-value.ts';
import type { Path } from '../../core/policy/finding.ts';
import { parsePolicy } from '../../core/policy/parse.ts';
import { shortJson } from '../../core/policy/problem.ts';
import { itemsOf } from './resource-list.ts';
import { isEmpty, parseDocuments, readDocuments } from './yaml-document.ts';
import { type ExaminedDocument, examineDocument, isCause, lineOf, type YamlFinding } from './yaml-finding.ts';

/** A resource intended as a policy. `path` is its location in the document. */
export type FileResource = { readonly data: unknown; readonly path: Path };

export type FileDocument = ExaminedDocument & { readonly resources: readonly FileResource[] };

type FileResources = {
  /** The documents that contain at least one policy resource. */
  readonly documents: readonly FileDocument[];
  /** Why the other documents cannot be read. */
  readonly errors: readonly YamlFinding[];
};

/** Matches any policy, even one with a misspelled `apiVersion` or `kind`. */
const POLICY_PATTERN = /flyball|rate.?limit/i;

/**
 * If a file has no policy and more than this many errors, it is assumed not to be YAML. It may be a README or a
 * template, for example.
 */
const MAX_ERRORS = 10;

const MOVE = 'move it out of the policies path';
const BINARY: YamlFinding = {
  kind: 'error',
  line: 1,
  message: `is not a policy: it is not a text file; ${MOVE}`,
};

/**
 * Matches syntax that can change the parsed structure: a bare CR line ending, an embedded byte order mark, or a
 * directive.
 */
const OTHER_STRUCTURE = /\r(?!\n)|[\s\S]\uFEFF|^\uFEFF?%YAML/m;

/** Reads the text of one file. A file that does not look like a policy at all gets one error. */
export function findPolicyResources(text: string): FileResources {
  const isMeant = POLICY_PATTERN.test(text);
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

/** A resource that is not intended as a policy. `line` is the line number of its document. */
type OtherResource = { readonly line: number; readonly data: unknown };

function sortResources(
  examined: ExaminedDocument,
  isMeant: boolean,
): { readonly document: FileDocument; readonly others: readonly OtherResource[] } {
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
  if (names.some((name) => POLICY_PATTERN.test(name))) return true;
  return typeof data.kind !== 'string' && ('spec' in data || 'metadata' in data);
}

function noPolicy({ line, data }: OtherResource, count: number): YamlFinding {
  const more = count > 1 ? ` (the first of ${count} in this file)` : '';
  return { kind: 'error', line, message: `is not a policy${more}: ${describe(data)}` };
}

function describe(data: unknown): string {
  const head = 'begin it with apiVersion: flyball.dev/v1alpha1 and kind: RateLimitPolicy';
  if (Array.isArray(data)) return `it is a list; ${MOVE}, or separate policies with a --- line`;
  if (!isMap(data)) return `it is plain text; ${MOVE}`;
  if (typeof data.kind !== 'string') return `it has no kind; ${MOVE}, or ${head}`;
  return `its kind is ${shortJson(data.kind)}, not RateLimitPolicy or ClusterRateLimitPolicy; ${MOVE}`;
}

// Earlier versions parsed policy files as YAML 1.2, where `010` is 10 and `no` is a string. A document that was valid
// under those rules keeps its meaning. A finding is reported wherever kubectl would parse it differently.

/**
 * Returns the non-empty documents in a policy file. Documents are parsed with kubectl's rules, except where
 * compatibility requires the rules of earlier versions.
 */
function readPolicyDocuments(text: string): readonly ExaminedDocument[] {
  const now = readDocuments(text)
    .filter((document) => !isEmpty(document))
    .map(examineDocument);
  if (!OTHER_STRUCTURE.test(text) && !now.some(({ scalars }) => scalars.some(mayDiffer))) return now;
  const earlier = parseDocuments(text, {})
    .filter((document) => !isEmpty(document))
    .map(examineDocument);
  if (earlier.length !== now.length) return choose(now, earlier);
  return now.flatMap((document, i) => choose([document], earlier.slice(i, i + 1)));
}

/** Whether the two schemas might parse this scalar differently. This lets most files skip the second parse. */
function mayDiffer({ type, tag, source = '', value }: Scalar): boolean {
  if (tag !== undefined) return /:(?:int|float|bool)$/.test(tag);
  if (type !== Scalar.PLAIN || value === null) return false;
  return typeof value === 'string' ? !Number.isNaN(Number(source)) : String(value) !== source;
}

function choose(
  now: readonly ExaminedDocument[],
  earlier: readonly ExaminedDocument[],
): readonly ExaminedDocument[] {
  const dataOf = (documents: readonly ExaminedDocument[]): unknown[] => documents.map(({ data }) => data);
  if (isDeepStrictEqual(dataOf(now), dataOf(earlier))) return now;
  const wasValid =
    earlier.length > 0 && dataOf(earlier).every((data) => parsePolicy(data, 'stored').kind === 'valid');
  if (!wasValid) return now.map((document) => withFindings(document, octalFindings(document)));
  return earlier.map((document, i) => withFindings(document, differences(document, now[i])));
}

function withFindings(document: ExaminedDocument, more: readonly YamlFinding[]): ExaminedDocument {
  return { ...document, findings: [...document.findings, ...more] };
}

/** Warns about octal numbers, which are rarely intended in a policy. */
function octalFindings({ document, scalars }: ExaminedDocument): YamlFinding[] {
  return scalars.flatMap((scalar): YamlFinding[] => {
    const { source = '', value } = scalar;
    if (typeof value !== 'number' || !/^0\d{1,20}$/.test(source) || value === Number(source)) return [];
    const message = `${source} is parsed as octal, as in kubectl, and equals ${value}: write ${value} or ${Number(source)}`;
    return [{ kind: 'warning', line: lineOf(document, scalar), message }];
  });
}

function differences(earlier: ExaminedDocument, now: ExaminedDocument | undefined): YamlFinding[] {
  const { document, scalars } = earlier;
  const outdated = (line: number, message: string, meanwhile: string): YamlFinding => ({
    kind: 'outdated',
    misleads: false,
    line,
    message,
    meanwhile,
  });
  const found = scalars.flatMap((scalar, i) => {
    const other = now?.scalars[i];
    if (other === undefined || other.source !== scalar.source || Object.is(other.value, scalar.value))
      return [];
    if (typeof other.value === 'symbol' && typeof scalar.value === 'symbol') return [];
    const [was, is] = [shortJson(scalar.value), shortJson(other.value)];
    const fix = typeof scalar.value === typeof other.value ? `${was} or ${is}` : was;
    const message = `kubectl parses ${scalar.source} as ${is}, but earlier versions of Flyball parsed it as ${was}: write ${fix}`;
    return [outdated(lineOf(document, scalar), message, `until this is fixed, it is treated as ${was}`)];
  });
  if (found.length > 0) return found;
  const at = Math.max(0, document.text.search(OTHER_STRUCTURE));
  const message =
    'kubectl parses this file differently from earlier versions of Flyball: use consistent line endings, and remove %YAML and byte order marks';
  return [
    outdated(
      document.positionAt(at).line,
      message,
      'until this is fixed, the file is parsed as in earlier versions',
    ),
  ];
}
