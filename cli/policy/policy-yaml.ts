// Parses the text of policy files into policies, or lists every problem with its file and line.

import { type Document, isNode, isScalar, LineCounter, parseAllDocuments, visit } from 'yaml';
import { type PolicyAge, parsePolicies } from '../../core/policy/parse.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { fileProblem, type PolicyLoad, type SourceProblem } from '../../core/policy/policy-source.ts';

/** Aliases that one YAML document may expand to. */
const MAX_EXPANSION = 100;
/** Maximum aliases in one YAML document. The library resolves each alias with a linear search. */
const MAX_ALIASES = 1_000;
const MAX_ALIAS_NAME = 64;

/** `name`: its path as the user gave it. */
export type PolicyFile = { readonly name: string; readonly text: string };

type ReadDocument = {
  readonly file: PolicyFile;
  readonly document: Document.Parsed;
  readonly lines: LineCounter;
};

/** Parses files that become active together. The result is `broken` if any file has a problem. */
export function parsePolicyFiles(files: readonly PolicyFile[], age: PolicyAge): PolicyLoad {
  const read = files.flatMap(documentsOf);
  const written = read.filter(({ document }) => document.errors.length > 0 || document.contents !== null);
  const empty = files.filter((file) => !written.some((one) => one.file === file));
  const problems = [
    ...empty.map(({ name }) => fileProblem(name, 'holds no policy: write one, or remove the file')),
    ...read.flatMap(syntaxProblems),
  ];
  const documents = written.filter((one) => syntaxProblems(one).length === 0);
  const plain = documents.map(({ document }) => toPlain(document));
  const policies: Policy[] = [];
  const warnings: string[] = [];
  parsePolicies(plain, age).forEach((parsed, i) => {
    const source = documents[i] as ReadDocument; // One result for each document, in their order.
    const tagged = tagProblems(source);
    if (tagged.length > 0 && (age === 'new' || parsed.kind === 'invalid')) {
      problems.push(...tagged);
      return;
    }
    if (parsed.kind === 'invalid') {
      problems.push(
        ...parsed.problems.map((problem) => ({
          ...problem,
          message: withFileNames(problem.message, documents),
          where: whereOf(source, problem.path),
        })),
      );
      return;
    }
    policies.push(parsed.policy);
    warnings.push(...tagged.map(({ where }) => `${where}: ${TAG_HINT}; ${TAG_MEANWHILE}`));
    warnings.push(...parsed.warnings.map((warning) => `${source.file.name}: ${warning}`));
  });
  if (problems.length > 0) return { kind: 'broken', problems };
  return { kind: 'loaded', policies, documents: plain.map((document) => JSON.stringify(document)), warnings };
}

function documentsOf(file: PolicyFile): readonly ReadDocument[] {
  const lines = new LineCounter();
  const documents = parseAllDocuments(file.text, {
    lineCounter: lines,
    prettyErrors: true,
    // The library's check is quadratic, so `keyProblems` does it instead.
    uniqueKeys: false,
  });
  return Array.isArray(documents) ? documents.map((document) => ({ file, document, lines })) : [];
}

/** Plain data of a document without syntax problems. */
function toPlain(document: Document.Parsed): unknown {
  return document.toJS({ maxAliasCount: MAX_EXPANSION });
}

function syntaxProblems(source: ReadDocument): SourceProblem[] {
  const { document } = source;
  // After an unquoted tag, the parser's other errors would only mislead.
  const tagged = document.errors.length > 0 ? tagProblems(source) : [];
  if (tagged.length > 0) return tagged;
  const errors = document.errors.map((error) => {
    const hint = error.code === 'BAD_ALIAS' ? `: ${QUOTE_HINT} "*"` : '';
    return syntaxProblem(source, error.pos[0], `${error.message.split(/:?\n/, 1)[0] ?? ''}${hint}`);
  });
  if (errors.length > 0) return errors;
  const repeated = keyProblems(source);
  return repeated.length > 0 ? repeated : aliasProblems(source);
}

const TAG_HINT = `a text that begins with "!" must be quoted, as in '!has(call.args.to)'`;
const TAG_MEANWHILE =
  'until then it is read without the "!" and what is joined to it, so a condition may mean its opposite';

/** The tags that name types of YAML: `!!str` and the like. */
const TYPE_TAG = /^tag:yaml\.org,2002:(?:str|int|float|bool|null|map|seq)$/;

/** Unquoted, `!a && b` is the text `b` with a tag in YAML, and `! a` is `a`. A condition would lose its negation. */
function tagProblems(source: ReadDocument): SourceProblem[] {
  const problems: SourceProblem[] = [];
  visit(source.document, {
    Value: (_, { tag, range }) => {
      if (tag !== undefined && !TYPE_TAG.test(tag))
        problems.push(syntaxProblem(source, range?.[0] ?? 0, TAG_HINT));
    },
  });
  return problems;
}

/** Finds duplicate keys. A reviewer might read one value while the parser uses the other. */
function keyProblems(source: ReadDocument): SourceProblem[] {
  const problems: SourceProblem[] = [];
  visit(source.document, {
    Map: (_, { items }) => {
      const seen = new Set<unknown>();
      for (const { key } of items) {
        if (!isScalar(key)) continue;
        if (seen.has(key.value))
          problems.push(syntaxProblem(source, key.range?.[0] ?? 0, 'Map keys must be unique'));
        seen.add(key.value);
      }
    },
  });
  return problems;
}

const QUOTE_HINT = 'a text that begins with "*" must be quoted:';

/** Unquoted, `*_delete` is a YAML alias for a value with the anchor `&_delete`. */
function aliasProblems(source: ReadDocument): SourceProblem[] {
  const { document } = source;
  const problems: SourceProblem[] = [];
  // `alias.resolve` would go through the whole document for each alias.
  const anchors = new Set<string | undefined>();
  let aliases = 0;
  visit(document, {
    Value: (_, { anchor }) => {
      anchors.add(anchor);
    },
    Alias: (_, alias) => {
      aliases += 1;
      if (anchors.has(alias.source)) return;
      const name = alias.source.slice(0, MAX_ALIAS_NAME);
      const message = `*${name} names nothing; ${QUOTE_HINT} "*${name}"`;
      problems.push(syntaxProblem(source, alias.range?.[0] ?? 0, message));
    },
  });
  if (problems.length > 0) return problems;
  if (aliases > MAX_ALIASES)
    return [syntaxProblem(source, 0, `it has more than ${MAX_ALIASES} aliases: write them out`)];
  try {
    toPlain(document);
    return [];
  } catch {
    return [
      syntaxProblem(source, 0, `its aliases stand for more than ${MAX_EXPANSION} values: write them out`),
    ];
  }
}

function syntaxProblem({ file, lines }: ReadDocument, at: number, message: string): SourceProblem {
  const where = `${file.name}:${lines.linePos(at).line}`;
  return { where, path: '', value: '', message: `is not valid YAML: ${message}` };
}

/** Replaces "document N of this set" in a message with the file and line of that document. */
function withFileNames(message: string, documents: readonly ReadDocument[]): string {
  return message.replace(/document (\d+) of this set/, (counted, position: string) => {
    const other = documents[Number(position) - 1];
    return other === undefined ? counted : `the policy at ${whereOf(other, 'metadata.name')}`;
  });
}

/** The line of the deepest part of the path that the file has. */
function whereOf({ file, document, lines }: ReadDocument, path: string): string {
  const keys = path.split(/[.[\]]+/).filter((key) => key !== '');
  for (let length = keys.length; length > 0; length--) {
    const node = document.getIn(keys.slice(0, length), true);
    if (isNode(node) && node.range) return `${file.name}:${lines.linePos(node.range[0]).line}`;
  }
  return `${file.name}:${lines.linePos(document.contents?.range[0] ?? 0).line}`;
}
