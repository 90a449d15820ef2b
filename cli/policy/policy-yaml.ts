// Parses the text of policy files into policies, or lists every problem with its file and line.

import { isDeepStrictEqual } from 'node:util';
import { isNode, isScalar, type Node } from 'yaml';
import { identityOf, type PolicyAge, parsePolicies } from '../../core/policy/parse.ts';
import type { ParsedPolicy, PolicyProblem } from '../../core/policy/policy.ts';
import {
  fileProblem,
  type OutdatedText,
  type PolicyLoad,
  type SourceProblem,
} from '../../core/policy/policy-source.ts';
import { MAX_PROBLEMS } from '../../core/policy/problem.ts';
import { type FileDocument, type FileResource, findPolicyResources } from './policy-resources.ts';
import { isCause, lineOf, type YamlFinding } from './yaml-finding.ts';

/** A policy file. `name` is the user-supplied path, and `text` is the output of `decodeText`. */
export type PolicyFile = { readonly name: string; readonly text: string };

/** A resource and its location. */
type Source = FileResource & { readonly name: string; readonly document: FileDocument };

type Report = { readonly problems: readonly SourceProblem[]; readonly warnings: readonly string[] };

/** `identities` covers all policies in the files, including invalid ones. */
export type ParsedGroup = { readonly load: PolicyLoad; readonly identities: readonly string[] };

type ReadFile = ReturnType<typeof findPolicyResources> & { readonly name: string };

/** Parses files that become active together. The result is `broken` if any file has a problem. */
export function parsePolicyFiles(files: readonly PolicyFile[], age: PolicyAge): PolicyLoad {
  return parseGroup(files, age).load;
}

/** Like `parsePolicyFiles`, for a subset of the files that become active together. */
export function parseGroup(files: readonly PolicyFile[], age: PolicyAge): ParsedGroup {
  const read = files.map(({ name, text }) => ({ name, ...findPolicyResources(text) }));
  const resources = read.flatMap(({ documents }) => documents).flatMap((document) => document.resources);
  return { load: toLoad(read, age), identities: resources.flatMap(({ data }) => identityOf(data) ?? []) };
}

function toLoad(read: readonly ReadFile[], age: PolicyAge): PolicyLoad {
  const groups = read.flatMap(({ name, documents }) =>
    documents.map((document) =>
      document.resources.map((resource): Source => ({ ...resource, name, document })),
    ),
  );
  const sources = groups.flat();
  const data = sources.map((source) => source.data);
  const parsed = parsePolicies(data, age);
  let next = 0;
  const reports = groups.map((group) => {
    // The parser returns one result per resource, in input order.
    const results = group.map((source) => ({ source, parsed: parsed[next++] as ParsedPolicy }));
    return {
      ...reportDocument(results, sources, age),
      outdated: results.flatMap((one) => outdatedOf(one, sources)),
    };
  });
  const problems = [
    ...read.flatMap(({ name, documents, errors }) =>
      documents.length + errors.length === 0
        ? [fileProblem(name, 'contains no policies: add one, or remove the file')]
        : toProblems(name, errors),
    ),
    ...reports.flatMap((report) => report.problems),
  ];
  const warnings = reports.flatMap((report) => report.warnings);
  const outdated = reports.flatMap((report) => report.outdated);
  const documents = usableDocuments(data, parsed);
  const usable = { documents, ...(outdated.length > 0 && { outdated }) };
  if (problems.length > 0) return { kind: 'broken', problems, warnings, ...usable };
  const valid = parsed.filter((result) => result.kind === 'valid');
  return {
    kind: 'loaded',
    policies: valid.map(({ policy }) => policy),
    ...usable,
    warnings: [
      ...warnings,
      ...valid.flatMap((result, i) =>
        result.warnings
          .filter((warning) => !isAlreadyReported(warning, sources[i]?.document))
          .map((warning) => `${sources[i]?.name}: ${warning}`),
      ),
    ],
  };
}

/** Returns the valid documents. A document is excluded as ambiguous if a different document has the same name. */
function usableDocuments(data: readonly unknown[], parsed: readonly ParsedPolicy[]): string[] {
  const valid = new Map(
    data.filter((_, i) => parsed[i]?.kind === 'valid').map((one) => [identityOf(one), one]),
  );
  for (const one of data.filter((_, i) => parsed[i]?.kind !== 'valid'))
    if (!isDeepStrictEqual(one, valid.get(identityOf(one)))) valid.delete(identityOf(one));
  return [...valid.values()].map((one) => JSON.stringify(one));
}

type Result = { readonly source: Source; readonly parsed: ParsedPolicy };

/** Collects a document's resource problems, and reports its YAML findings as problems or warnings. */
function reportDocument(results: readonly Result[], sources: readonly Source[], age: PolicyAge): Report {
  const [first] = results;
  if (first === undefined) return { problems: [], warnings: [] };
  const { name, document } = first.source;
  const invalid = results.flatMap(({ source, parsed }) =>
    parsed.kind === 'invalid'
      ? parsed.problems
          .filter(({ message }) => age === 'stored' || !isAlreadyReported(message, document))
          .map((problem) => locate(problem, source, sources))
      : [],
  );
  const causes = document.findings.filter(isCause);
  if (invalid.length > 0 && causes.length > 0) return { problems: toProblems(name, causes), warnings: [] };
  const isError = ({ kind }: YamlFinding): boolean => kind === 'outdated' && age === 'new';
  const warnings = bounded(document.findings.filter((finding) => !isError(finding))).map(
    (finding) =>
      `${name}:${finding.line}: ${finding.message}${finding.kind === 'outdated' ? `; ${finding.meanwhile}` : ''}`,
  );
  return { problems: [...toProblems(name, document.findings.filter(isError)), ...invalid], warnings };
}

/** Whether the message merely repeats a YAML finding about an invisible character. */
function isAlreadyReported(message: string, document: FileDocument | undefined): boolean {
  const [, code] = /has an invisible character \((U\+\w+)\)(?! and)/.exec(message) ?? [];
  if (code === undefined || document === undefined) return false;
  return document.findings.some((finding) => finding.kind === 'outdated' && finding.message.includes(code));
}

/** Returns the values in a valid resource that only earlier versions accepted. */
function outdatedOf({ source, parsed }: Result, sources: readonly Source[]): OutdatedText[] {
  if (parsed.kind === 'invalid') return [];
  const yamlFindings = source.document.findings.filter(({ kind }) => kind === 'outdated');
  const policyProblems = (parsed.outdated ?? []).map((problem) => locate(problem, source, sources));
  const all = [...toProblems(source.name, yamlFindings), ...policyProblems];
  const document = all.length === 0 ? '' : JSON.stringify(source.data);
  return all.map((problem) => ({ ...problem, document }));
}

function toProblems(name: string, findings: readonly YamlFinding[]): SourceProblem[] {
  return bounded(findings).map(({ line, message }) => fileProblem(`${name}:${line}`, message));
}

/** Truncates the list to MAX_PROBLEMS findings, and appends a finding that says how many were omitted. */
function bounded(findings: readonly YamlFinding[]): readonly YamlFinding[] {
  const next = findings[MAX_PROBLEMS];
  if (next === undefined) return findings;
  const message = `and ${findings.length - MAX_PROBLEMS} more: fix the first ${MAX_PROBLEMS} and check again`;
  return [...findings.slice(0, MAX_PROBLEMS), { kind: 'warning', line: next.line, message }];
}

function locate(problem: PolicyProblem, source: Source, sources: readonly Source[]): SourceProblem {
  const node = nodeAt(source, problem.path);
  const message = `${withFileNames(problem.message, sources)}${quoteHint(node)}`;
  return { ...problem, message, where: whereOf(source, node) };
}

/** Returns a hint to quote the value, because reporting `name: no` as `name = false` is confusing on its own. */
function quoteHint(node: Node | null): string {
  if (!isScalar(node) || typeof node.value !== 'boolean' || /^(?:true|false)$/i.test(node.source ?? ''))
    return '';
  return `; as in kubectl, ${node.source} is parsed as ${node.value}: for a string, write "${node.source}"`;
}

/** Replaces "document N of this set" in a message with the file and line of that document. */
function withFileNames(message: string, sources: readonly Source[]): string {
  return message.replace(/document (\d+) of this set/, (counted, position: string) => {
    const other = sources[Number(position) - 1];
    return other === undefined ? counted : `the policy at ${whereOf(other, nodeAt(other, 'metadata.name'))}`;
  });
}

function whereOf({ name, document }: Source, node: Node | null): string {
  return `${name}:${lineOf(document.document, node)}`;
}

/** Returns the deepest node along the path that exists in the file. */
function nodeAt({ document, path: start }: Source, path: string): Node | null {
  const { parsed } = document.document;
  const keys = [...start, ...path.split(/[.[\]]+/).filter((key) => key !== '')];
  for (let length = keys.length; length > 0; length--) {
    const node = parsed.getIn(keys.slice(0, length), true);
    if (isNode(node) && node.range) return node;
  }
  return parsed.contents;
}
