// Findings about the YAML of a document, before it is read as a policy: syntax, tags, keys, aliases and characters.

import { isAlias, isMap, isScalar, type Node, Scalar, visit } from 'yaml';
import { readNumbers } from '../../core/common/spelling.ts';
import { shortJson } from '../../core/policy/problem.ts';
import { findOddCharacters, NOT_UTF8 } from '../../lib/runtime/odd-character.ts';
import { MergeError, MergeKey } from './kubectl-schema.ts';
import { describeError, findCause, repeatedKeys, type YamlDocument } from './yaml-document.ts';

/** Maximum alias expansion in one YAML document. */
const MAX_EXPANSION = 100;
/** Maximum aliases in one YAML document. The library resolves each alias with a linear search. */
const MAX_ALIASES = 1_000;
const MAX_NAME = 64;

/**
 * A finding. Its kind is one of:
 * - `error`: the document cannot be read.
 * - `outdated`: syntax that only an earlier version accepted. In a new policy, this is an error. In a stored policy, it
 *   is a warning, and `meanwhile` is appended to the message. If `misleads` is set and the policy is invalid, this
 *   finding is reported as the cause, and the other problems are hidden.
 * - `warning`: the syntax is valid, but may be unintended.
 */
export type YamlFinding = { readonly line: number; readonly message: string } & (
  | { readonly kind: 'error' | 'warning' }
  | { readonly kind: 'outdated'; readonly meanwhile: string; readonly misleads: boolean }
);

export type ExaminedDocument = {
  readonly document: YamlDocument;
  /** Keys and values, in source order. */
  readonly scalars: readonly Scalar[];
  /** Plain data; undefined if there is a finding of the kind `error`. */
  readonly data: unknown;
  readonly findings: readonly YamlFinding[];
};

type Nodes = {
  readonly document: YamlDocument;
  readonly all: readonly Node[];
  readonly scalars: readonly Scalar[];
  /** The values of free-text fields intended for human readers. */
  readonly prose: ReadonlySet<unknown>;
};

/** Reads a document's data. The document must have been parsed with the library's duplicate key check disabled. */
export function examineDocument(document: YamlDocument): ExaminedDocument {
  const nodes = nodesOf(document);
  const { scalars } = nodes;
  const findings = [
    ...characterFindings(nodes),
    ...tagFindings(nodes),
    ...commaFindings(nodes),
    ...dotFindings(nodes),
  ];
  const read = toData(nodes);
  if ('data' in read)
    return { document, scalars, data: read.data, findings: [...findings, ...mergeFindings(nodes)] };
  // If there is an unquoted tag or an invisible character, report only that, because the parser's other errors would be
  // misleading.
  const causes = findings.filter(isCause);
  const errors = (causes.length > 0 ? causes : read.errors).map(
    ({ line, message }): YamlFinding => ({ kind: 'error', line, message }),
  );
  return { document, scalars, data: undefined, findings: errors };
}

/** Whether a finding explains the other problems of its document. */
export function isCause(finding: YamlFinding): boolean {
  return finding.kind === 'outdated' && finding.misleads;
}

/** The line of the file on which a node begins. */
export function lineOf({ positionAt }: YamlDocument, node: Node | null): number {
  return positionAt(node?.range?.[0] ?? 0).line;
}

function nodesOf(document: YamlDocument): Nodes {
  const all: Node[] = [];
  const prose = new Set<unknown>();
  visit(document.parsed, {
    Node: (_, node) => void all.push(node),
    Pair: (_, { key, value }) => {
      const name = isScalar(key) ? key.value : undefined;
      if (name === 'reason') prose.add(value);
      if (name === 'annotations' && isMap(value)) for (const item of value.items) prose.add(item.value);
    },
  });
  return { document, all, scalars: all.filter((node) => isScalar(node)), prose };
}

type Located = Pick<YamlFinding, 'line' | 'message'>;

function notYaml(line: number, message: string): Located {
  return { line, message: `is not valid YAML: ${message}` };
}

function toData(nodes: Nodes): { readonly data: unknown } | { readonly errors: readonly Located[] } {
  const { document } = nodes;
  for (const find of [syntaxErrors, keyErrors, aliasErrors]) {
    const errors = find(nodes);
    if (errors.length > 0) return { errors };
  }
  // Convert bigints, because JSON cannot represent them and no policy field needs one.
  for (const scalar of nodes.scalars)
    if (typeof scalar.value === 'bigint') scalar.value = Number(scalar.value);
  try {
    return { data: document.parsed.toJS({ maxAliasCount: MAX_EXPANSION }) };
  } catch (error) {
    if (error instanceof MergeError) return { errors: [notYaml(lineOf(document, error.key), error.message)] };
    const message = `its aliases expand to more than ${MAX_EXPANSION} values: inline them`;
    return { errors: [notYaml(lineOf(document, document.parsed.contents), message)] };
  }
}

const QUOTE_HINT = 'a string that begins with "*" must be quoted:';

function syntaxErrors({ document }: Nodes): Located[] {
  const cause = findCause(document);
  if (cause !== undefined) return [notYaml(cause.line, `it has ${cause.description}`)];
  return document.parsed.errors.map((error) => {
    const hint = error.code === 'BAD_ALIAS' ? `: ${QUOTE_HINT} "*"` : '';
    return notYaml(document.positionAt(error.pos[0]).line, `${describeError(document, error)}${hint}`);
  });
}

/** Finds duplicate keys. A reviewer might read one value while the parser uses the other. */
function keyErrors({ document, all }: Nodes): Located[] {
  const repeated = all.filter((node) => isMap(node)).flatMap(repeatedKeys);
  const next = repeated.find(({ value }) => value === 'apiVersion');
  if (next !== undefined)
    return [notYaml(lineOf(document, next), 'a second resource begins here: add a --- line before it')];
  return repeated.map((key) => notYaml(lineOf(document, key), 'Map keys must be unique'));
}

/** Finds invalid aliases. For example, YAML reads an unquoted `*_delete` as an alias of the anchor `&_delete`. */
function aliasErrors({ document, all }: Nodes): Located[] {
  const errors: Located[] = [];
  // Track anchors here, because `alias.resolve` would scan the entire document for each alias.
  const anchors = new Set<string | undefined>();
  for (const node of all) {
    if (!isAlias(node)) anchors.add(node.anchor);
    else if (!anchors.has(node.source)) {
      const name = node.source.slice(0, MAX_NAME);
      errors.push(
        notYaml(lineOf(document, node), `*${name} refers to an undefined anchor; ${QUOTE_HINT} "*${name}"`),
      );
    }
  }
  if (errors.length > 0 || all.filter(isAlias).length <= MAX_ALIASES) return errors;
  const message = `it has more than ${MAX_ALIASES} aliases: inline them`;
  return [notYaml(lineOf(document, document.parsed.contents), message)];
}

const TAG_HINT = `a string that begins with "!" must be quoted, as in '!has(call.args.to)'`;
const TAG_MEANWHILE =
  'until this is fixed, the "!" and the characters attached to it are ignored, which may invert a condition';

/** Matches the standard YAML type tags, such as `!!str`. */
const TYPE_TAG = /^tag:yaml\.org,2002:(?:str|int|float|bool|null|map|seq)$/;

/**
 * Finds accidental tags. YAML reads an unquoted `!a && b` as a tagged string, and `! a` as `a`, so a condition would
 * lose its negation.
 */
function tagFindings({ document, all }: Nodes): YamlFinding[] {
  const tagged = all.filter(({ tag }) => tag !== undefined && !TYPE_TAG.test(tag));
  return [...new Set(tagged.map((node) => lineOf(document, node)))].map((line) => ({
    ...notYaml(line, TAG_HINT),
    kind: 'outdated',
    meanwhile: TAG_MEANWHILE,
    misleads: true,
  }));
}

/**
 * Finds numbers with thousands separators. In `{limit: 10,000}` the comma ends the value, and `000` becomes another
 * field.
 */
function commaFindings({ document, all }: Nodes): YamlFinding[] {
  const values = all.flatMap((node) =>
    isMap(node) && node.flow ? node.items.map(({ value }) => value) : [],
  );
  return values.flatMap((value): YamlFinding[] => {
    if (!isScalar(value) || !value.range) return [];
    const rest = document.text.slice(value.range[0], value.range[0] + MAX_NAME);
    const [written] = /^\$?\d[\d.]*(?:,\d[\w.]*)+(?= *[,}])/.exec(rest) ?? [];
    if (written === undefined) return [];
    const [, digits, unit = ''] = /^(.*\d)(h|ms?|s)?$/.exec(written) ?? [];
    const [number] = readNumbers(digits ?? written);
    const fix = Number.isInteger(number)
      ? `${number}${unit}`
      : `"${written.replace(',', '.').replace('$', '')}"`;
    const message = `the comma in ${written} ends the value inside {...}: write ${fix}`;
    const line = lineOf(document, value);
    return [
      {
        kind: 'outdated',
        line,
        message,
        meanwhile: 'until this is fixed, it is parsed as two fields',
        misleads: true,
      },
    ];
  });
}

/**
 * Finds numbers such as `10.000`, which means ten thousand in many countries. Only the source text distinguishes it
 * from 10.
 */
function dotFindings({ document, scalars }: Nodes): YamlFinding[] {
  return scalars.flatMap((scalar): YamlFinding[] => {
    const { source, value } = scalar;
    const [thousands, decimal] =
      typeof value === 'number' && source?.includes('.') ? readNumbers(source) : [];
    if (decimal === undefined) return [];
    const message = `${source} is parsed as ${decimal}, because the dot is a decimal point: if you meant thousands, write ${thousands}`;
    return [{ kind: 'warning', line: lineOf(document, scalar), message }];
  });
}

/**
 * Finds fields that a merge key overrides. In kubectl, unlike in the YAML specification, `<<` replaces the fields above
 * it.
 */
function mergeFindings({ document, scalars }: Nodes): YamlFinding[] {
  return scalars.flatMap((key): YamlFinding[] => {
    if (!(key instanceof MergeKey) || key.replaced.length === 0) return [];
    const message = `as in kubectl, << overrides the preceding fields ${shortJson(key.replaced)}: to keep them, put << first`;
    return [{ kind: 'warning', line: lineOf(document, key), message }];
  });
}

/**
 * Matches characters that are reported even in free text: undecodable bytes, and characters that kubectl rejects or
 * treats as line breaks. Other characters are harmless there.
 */
const NOT_IN_PROSE = new RegExp(`[\\p{Cc}\\p{Zl}\\p{Zp}${NOT_UTF8}]`, 'u');

/** Reports each distinct suspicious character once. */
function characterFindings(nodes: Nodes): YamlFinding[] {
  const { text, span, positionAt } = nodes.document;
  const placeOf = createPlaces(nodes);
  const found = new Map<string, { at: number; count: number; place: Place; description: string }>();
  for (const { at: offset, description } of findOddCharacters(text.slice(...span))) {
    const at = span[0] + offset;
    const place = placeOf(at);
    if (place === 'prose' && !NOT_IN_PROSE.test(text.charAt(at))) continue;
    found.getOrInsert(place + description, { at, count: 0, place, description }).count += 1;
  }
  return [...found.values()].map(({ at, count, place, description }) => {
    const { line } = positionAt(at);
    const message = `has ${description}${count > 1 ? ` (and ${count - 1} more after it)` : ''}`;
    if (place === 'prose') return { kind: 'warning', line, message };
    const meanwhile = 'until this is fixed, the character is part of the string, which may never match';
    return { kind: 'outdated', line, message, meanwhile, misleads: place === 'bare' };
  });
}

/**
 * Where a character occurs. `prose`: in a comment or free-text value. `bare`: unquoted, where it may have changed the
 * structure.
 */
type Place = 'prose' | 'quoted' | 'bare';

/** Returns a function that maps an offset to its Place. Call it with non-decreasing offsets. */
function createPlaces({ document: { text, span }, scalars, prose }: Nodes): (at: number) => Place {
  const scalarAt = createCursor(scalars, ({ range }) => range ?? [0, 0]);
  const comments = [...text.slice(...span).matchAll(/(?<![^ \t\n\uFEFF])#[^\n]*/g)];
  const commentAt = createCursor(comments, ({ 0: { length }, index }) => [index, index + length]);
  return (at) => {
    const scalar = scalarAt(at);
    if (scalar !== undefined) return placeOfScalar(scalar, prose);
    return commentAt(at - span[0]) === undefined ? 'bare' : 'prose';
  };
}

/**
 * Returns a function that maps an offset to the item whose range contains it. Items and offsets must be in ascending
 * order.
 */
function createCursor<Item>(
  items: readonly Item[],
  rangeOf: (item: Item) => readonly [start: number, end: number, ...number[]],
): (at: number) => Item | undefined {
  let next = 0;
  return (at) => {
    for (let item = items[next]; item !== undefined; item = items[++next]) {
      const [start, end] = rangeOf(item);
      if (at < end) return start <= at ? item : undefined;
    }
    return undefined;
  };
}

function placeOfScalar(scalar: Scalar, prose: Nodes['prose']): Place {
  if (prose.has(scalar)) return 'prose';
  return scalar.type === Scalar.PLAIN ? 'bare' : 'quoted';
}
