// The generated sections of docs/reference/policy.md, from the tables that checks and decisions read.

import { ACTION_SETS, ACTIONS } from '../../core/action/actions.ts';
import { MAX_SHELL_LENGTH, SHELL_TOOLS } from '../../core/action/call-commands.ts';
import { type NamePattern, wordsIn } from '../../core/action/tool-words.ts';
import type { FixedPart } from '../../core/call/call.ts';
import { POLICY_KINDS } from '../../core/policy/description.ts';
import { type SchemaNode, schemaOf } from '../../core/policy/json-schema.ts';
import { MAX_POLICY_PARTS } from '../../core/policy/rules/when-rules.ts';
import { ATTRIBUTES } from '../../core/policy/when/attributes.ts';
import { MAX_CHARACTERS, MAX_ELEMENTS, USUAL_ELEMENTS } from '../../core/policy/when/json.ts';
import { MAX_SOURCE_LENGTH } from '../../core/policy/when/when.ts';
import { code, type Sections, table } from './markdown.ts';

type Row = { readonly path: string; readonly node: SchemaNode; readonly isRequired: boolean };

/** The meaning of each value of `per`. */
const KEY_PART_NOTES: Readonly<Record<FixedPart, string>> = {
  tenant: 'the namespace of the agent',
  agent: 'the name of the agent',
  user:
    'the user, from a verified token or as the client states it. Where users are verified, all calls ' +
    'without a token have the same user',
  session:
    'the conversation, as the client names it. Two verified users never share a session, even if they use the same name',
  tool: 'the tool, or `unknown` for a model call',
  model: 'the model, or `unknown` if the call has none',
  upstream: 'the upstream: `openai`, `anthropic`, or a name given with `--upstream`',
  pod: 'the pod. Outside a cluster, each run counts as a pod',
};

const CEL_TYPES = {
  string: 'text',
  'dyn<string>': 'text',
  int: 'whole number',
  dyn: 'map',
  bool: 'boolean',
  'map<string, string>': 'map',
} as const;

function describeNames({ verbs, nouns, unless }: NamePattern): string {
  const list = (words: string): string => wordsIn(words).join(', ');
  return `**${list(verbs)}**${nouns ? ` + ${list(nouns)}` : ''}${unless ? ` (excluded words: ${list(unless)})` : ''}`;
}

const FIELDS = rowsOf('', schemaOf('RateLimitPolicy'));

export const POLICY_SECTIONS: Sections = {
  fields: renderFields(FIELDS),
  'cluster-fields': renderFields(clusterRows(FIELDS)),
  actions: table(
    ['action', 'names of tools: a verb + a noun', 'commands and arguments'],
    ACTIONS.map((action) => {
      const { names, programs, more } = ACTION_SETS[action];
      const included = ACTIONS.filter((other) => ACTION_SETS[other].partOf === action).map(code);
      return [
        [code(action), ...included].join(', including '),
        names.map(describeNames).join('<br>'),
        [...programs.map(code), more].join(', '),
      ];
    }),
  ),
  'shell-tools': `Flyball reads shell commands from the arguments \`command\`, \`cmd\`, \`commands\`, \`cli_command\`, \`script\`, \`input\` and \`chars\` of these tools:
${SHELL_TOOLS.map(code).join(', ')}.
For a tool named \`exec\`, it reads only the argument \`command\`. It reads patches from the tool \`apply_patch\`.

If Flyball cannot analyze a call, it assumes the worst. For example, an unreadable shell call matches every
action. Analysis fails if the arguments are unreadable. It also fails if the commands cannot be parsed, are nested too
deeply, or have more than ${MAX_SHELL_LENGTH / 1_024} Ki characters.`,
  attributes: table(
    ['attribute', 'type', 'meaning'],
    Object.entries(ATTRIBUTES).map(([name, [type, about]]) => [code(`call.${name}`), CEL_TYPES[type], about]),
  ),
  'large-values': `- A list argument with over ${MAX_ELEMENTS.toLocaleString('en')} elements can only be indexed or passed to \`size\`.
- One evaluation can search, compare or concatenate at most ${Math.floor(MAX_CHARACTERS / 1e6)} million characters.
- Lists and maps from arguments cannot be compared with each other.

An expression has at most ${MAX_SOURCE_LENGTH} characters. The expressions of one policy may have at most
${MAX_POLICY_PARTS} parts in total. A part is a name, an operator or a function. A macro such as
\`exists\` loops over a list, so each part inside the macro counts once for each element. A list in a tool
argument is assumed to have ${USUAL_ELEMENTS} elements.`,
  'key-parts': table(
    ['part', 'value'],
    Object.entries(KEY_PART_NOTES).map(([part, note]) => [code(part), note]),
  ),
};

function renderFields(rows: readonly Row[]): string {
  return table(['field', 'type', 'default', 'description'], rows.map(fieldCells));
}

function clusterRows(namespaced: readonly Row[]): Row[] {
  const known = new Set(namespaced.map(({ path }) => path));
  return rowsOf('', schemaOf('ClusterRateLimitPolicy')).filter(({ path }) => !known.has(path));
}

/** The fields below a node in the order of the description, each followed by its own fields. */
function rowsOf(path: string, node: SchemaNode): Row[] {
  if (node.items !== undefined) return rowsOf(`${path}[]`, node.items);
  return Object.entries(node.properties ?? {}).flatMap(([name, field]) => {
    if (field.readOnly === true) return [];
    const fieldPath = path === '' ? name : `${path}.${name}`;
    const isRequired = node.required?.includes(name) ?? false;
    return [{ path: fieldPath, node: field, isRequired }, ...rowsOf(fieldPath, field)];
  });
}

function fieldCells(row: Row): string[] {
  const { path, node, isRequired } = row;
  const preset = isRequired ? 'required' : defaultOf(row);
  return [code(path), typeOf(path, node), preset, node.description ?? ''];
}

/** Formats a default as a user would write it. Returns '' if there is none, or if the nested fields have their own. */
function defaultOf({ node }: Row): string {
  if (node['x-default'] !== undefined) return node['x-default'];
  if (node.default === undefined || node.properties !== undefined) return '';
  return `\`${typeof node.default === 'string' ? node.default : JSON.stringify(node.default)}\``;
}

function typeOf(path: string, node: SchemaNode): string {
  if (path === 'kind') return POLICY_KINDS.map(code).join(' or ');
  if (node.const !== undefined) return code(node.const);
  if (node.enum !== undefined) return node.enum.map(String).map(code).join(', ');
  if (node.items !== undefined)
    return `${node.minItems ?? 0} to ${node.maxItems} of: ${typeOf(path, node.items)}`;
  if (node.title !== undefined) return node.title;
  if (node.properties !== undefined) return 'map';
  if (node.type === 'integer') return `whole number, ${node.minimum} to ${node.maximum}`;
  if (node.type === 'object') return 'map of strings';
  return node.type ?? '';
}
