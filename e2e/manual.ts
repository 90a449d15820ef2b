// Extracts commands from the manual, so that tests run exactly what is documented.

import { readFileSync } from 'node:fs';

/** The placeholders in a command, such as `REGISTRY`, with the values that a test substitutes. */
export type Placeholders = Readonly<Record<string, string>>;

/** A page and heading in link form: `docs/kubernetes/install.md#the-first-policy`. */
export type Section = `${string}.md#${string}`;

/** A page's code blocks in one language, in order, keyed by heading anchor. */
export function readCommands(page: string, wanted = 'sh'): ReadonlyMap<string, readonly string[]> {
  const text = readFileSync(new URL(`../${page}`, import.meta.url), 'utf8');
  const sections = new Map<string, string[]>();
  let anchor = '';
  for (const [, heading, language, block] of text.matchAll(/^#+ (.+)$|^```(\w*)\n([\s\S]*?)^```$/gm)) {
    if (heading !== undefined) anchor = toAnchor(heading);
    else if (language === wanted) sections.set(anchor, [...(sections.get(anchor) ?? []), block ?? '']);
  }
  return sections;
}

/** A section's code blocks in one language. */
export function readSection(section: Section, language = 'sh'): readonly string[] {
  const [page = '', anchor = ''] = section.split('#');
  return readCommands(page, language).get(anchor) ?? [];
}

/**
 * Returns all commands of a section as one script. Throws if the section has no commands or lacks one of the
 * placeholders.
 */
export function scriptOf(section: Section, placeholders: Placeholders = {}): string {
  let script = readSection(section).join('');
  if (script === '') throw new Error(`${section} has no commands`);
  for (const [placeholder, value] of Object.entries(placeholders)) {
    if (!script.includes(placeholder)) throw new Error(`${section} does not say ${placeholder}`);
    script = script.split(placeholder).join(value);
  }
  return script;
}

function toAnchor(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-');
}
