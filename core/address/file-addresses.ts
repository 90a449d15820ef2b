// Finds the addresses in text that is written to a file. They count only if a program that uses the file may contact them.

import { addressesInText } from './address-patterns.ts';

/** Documents, and the lists of dependencies that package managers maintain. */
const INERT_FILE =
  /(?:\.(?:mdx?|rst|adoc|lock)|(?:^|\/)(?:go\.(?:mod|sum)|package-lock\.json|pnpm-lock\.yaml|LICENSE))$/i;

/** Data that a test reads. */
const FIXTURE =
  /^(?!.*\.\.)(?=.*\.(?:ya?ml|json|toml|txt|xml|snap)$)(?:.*\/)?(?:fixtures?|testdata|__snapshots__)\//;

const COMMENT_LINE = /^[ \t]*(?:\/\/|\/\*|\* |# |-- |<!--)(?!.*(?:\*\/|-->) ?\S)/;
/** Matches a URL that names a namespace, a schema or a licence, or that refers a reader to a page. */
const REFERENCE =
  /(?:\b(?:xmlns(?::\w{1,32})?=|(?:schema|homepage|bugs)"?[:=] ?|(?:see|info|details|docs|documentation):? )["']?|\]\()https?:\/\/[\w./-]+|https?:\/\/[\w.]+\/licenses\//gi;
/** Matches a link to a page of a repository, which serves no raw file and accepts no data. */
const REPOSITORY_PAGE =
  /(?<![\w+])https:\/\/github\.com\/[\w-]+(?:\/[\w-]+(?:\/(?:tree|blob|issues|pull|discussions|wiki)\b[\w./#-]*)?)?\/?(?=[\s"'),]|$)/g;
/** Matches a host that cannot be a stranger's: a placeholder, a name without a domain, a private network, or the usual examples. */
const PLACEHOLDER =
  /^[\w-]*\$\{[\w.]*$|^[a-z][^.]*$|^(?:10|192\.168)\.[\d.]+$|(?:^|[.@])example\.com$|@test\.com$/;
/** Matches a name that starts a path without a scheme, such as a Go module or the group of a Kubernetes API. */
const QUALIFIER = /(?<![\w./@\\:-])[\w-]*\.[\w.-]*(?=\/)/g;
/** Matches the outline of an SVG shape, where `1.5.5.5` is three numbers. */
const SVG_PATH = /["']M(?=[\s\d.-])[\d\s.,+MLHVCSQTAZE-]+["']/gi;
/** Matches the field of a package's manifest that tells readers where its source is. */
const SOURCE_FIELD =
  /"repository":\s{0,64}(?:\{\s{0,64}(?:"type": ?"git",\s{0,64})?"url": ?)?"(?:git\+)?https:\/\/github\.com\/[\w./-]+"/g;
const DOWNLOAD = /\b(?:curl|wget|nc|scp|rsync|ssh|clone|install) /;

/** Returns the addresses in the texts that are written to the file at this path. They may repeat. */
export function addressesInFile(path: string, texts: readonly string[]): string[] {
  if (INERT_FILE.test(path) || FIXTURE.test(path)) return [];
  const isManifest = /(?:^|\/)package\.json$/.test(path);
  return texts.flatMap((text) => addressesInCode(isManifest ? text.replaceAll(SOURCE_FIELD, ' ') : text));
}

function addressesInCode(text: string): string[] {
  const lines = text
    .replaceAll(SVG_PATH, ' ')
    .split('\n')
    .filter((line) => !COMMENT_LINE.test(line));
  const code = lines.map((line) =>
    DOWNLOAD.test(line)
      ? line
      : line.replaceAll(REFERENCE, ' ').replaceAll(REPOSITORY_PAGE, ' ').replaceAll(QUALIFIER, ' '),
  );
  return addressesInText(code.join('\n'), 'prose').filter((address) => !PLACEHOLDER.test(address));
}

/** Returns the addresses that a patch adds to a file, and that its other lines do not show there already. */
export function addressesInPatch(path: string, patch: string): string[] {
  return patch.split(/^(?=\*\*\* (?:Add|Update) File: |\+\+\+ )/m).flatMap((section) => {
    const file = /^(?:\*\*\* \w+ File:|\+\+\+) (.*)/.exec(section)?.[1] ?? path;
    const lines = section.split('\n');
    const textOf = (isAdded: boolean): string =>
      lines.flatMap((line) => (line.startsWith('+') === isAdded ? [line.slice(1)] : [])).join('\n');
    // After a move, the text belongs to a file of another kind.
    return addedAddresses(section.includes('\n*** Move to: ') ? '' : file, textOf(false), textOf(true));
  });
}

/** Returns the addresses in a file's new text that its old text does not have. */
export function addedAddresses(path: string, before: string, after: string): string[] {
  const found = addressesInFile(path, [after]);
  const old = new Set(found.length > 0 ? addressesInFile(path, [before]) : []);
  return found.filter((address) => !old.has(address));
}
