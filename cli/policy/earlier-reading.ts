// Earlier versions read policy files as YAML 1.2, where `010` is 10 and `no` is text. A document that was valid so keeps
// that meaning, with a finding at each place that kubectl reads otherwise.

import { isDeepStrictEqual } from 'node:util';
import { Scalar } from 'yaml';
import { parsePolicy } from '../../core/policy/parse.ts';
import { shortJson } from '../../core/policy/problem.ts';
import { isEmpty, parseDocuments, readDocuments } from './yaml-document.ts';
import { type ExaminedDocument, examineDocument, lineOf, type YamlFinding } from './yaml-finding.ts';

/** What changes the structure: a line end CR, a byte order mark inside, or a directive. */
const OTHER_STRUCTURE = /\r(?!\n)|[\s\S]\uFEFF|^\uFEFF?%YAML/m;

/** The documents of a policy file that are not empty: as kubectl reads them, or else with the meaning that they had. */
export function readPolicyDocuments(text: string): readonly ExaminedDocument[] {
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

/** False only if both readings of a scalar are the same. It saves most files the second reading. */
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

/** Few people mean an octal number in a policy. */
function octalFindings({ document, scalars }: ExaminedDocument): YamlFinding[] {
  return scalars.flatMap((scalar): YamlFinding[] => {
    const { source = '', value } = scalar;
    if (typeof value !== 'number' || !/^0\d{1,20}$/.test(source) || value === Number(source)) return [];
    const message = `${source} is octal, as for kubectl, and counts as ${value}: write ${value} or ${Number(source)}`;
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
    const message = `kubectl reads ${scalar.source} as ${is}, but earlier versions of Flyball read ${was}: write ${fix}`;
    return [outdated(lineOf(document, scalar), message, `until then it counts as ${was}`)];
  });
  if (found.length > 0) return found;
  const at = Math.max(0, document.text.search(OTHER_STRUCTURE));
  const message =
    'kubectl reads the file otherwise than earlier versions of Flyball: end all lines alike, and remove %YAML and byte order marks';
  return [outdated(document.positionAt(at).line, message, 'until then it means what it meant')];
}
