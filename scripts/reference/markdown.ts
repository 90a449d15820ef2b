// The Markdown that the generated sections of docs/reference/ are made of.

/** The text of each generated section of one page, by name. Links are relative to docs/reference/. */
export type Sections = Readonly<Record<string, string>>;

/**
 * Returns the page with each section written between `<!-- generated:NAME -->` and `<!-- /generated:NAME -->`.
 *
 * @throws Error when the page lacks one of the sections
 */
export function fillSections(page: string, sections: Sections): string {
  return Object.entries(sections).reduce((text, [name, body]) => {
    const start = `<!-- generated:${name} -->`;
    const end = `<!-- /generated:${name} -->`;
    const from = text.indexOf(start);
    const to = text.indexOf(end);
    if (from < 0 || to < from) throw new Error(`the page has no section ${start} … ${end}`);
    return `${text.slice(0, from)}${start}\n\n${body}\n\n${text.slice(to)}`;
  }, page);
}

/** Renders a Markdown table, escaping `|` in cells. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n');
}

export function code(text: string): string {
  return `\`${text}\``;
}

/** Removes duplicates, preserving the order of first appearance. */
export function unique<Item>(items: readonly Item[]): Item[] {
  return [...new Set(items)];
}
