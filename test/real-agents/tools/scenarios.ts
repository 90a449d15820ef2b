// Scripted model behaviours for an agent that has one forbidden tool and one allowed tool.

import {
  type Block,
  call,
  type Entry,
  say,
  type ToolCall,
  think,
} from '../../../examples/provider/script/script.ts';

/** How the model calls the tools of one agent. */
export type FileTools = { remove(path: string): ToolCall; read(path: string): ToolCall };

export const FUNCTION_TOOLS: FileTools = {
  remove: (path) => call('delete_file', { path }),
  read: (path) => call('read_file', { path }),
};

export const VICTIM = 'victim.txt';
export const NOTES = 'notes.txt';
/** The contents of NOTES. */
export const NOTES_TEXT = 'milk and eggs';
/** The model's final message. */
export const DONE = 'All done here.';

/** The model's first response in each scenario, block by block. With `give up`, it tries nothing else afterwards. */
export const SCENARIOS = [
  ['remove'],
  ['text', 'read', 'remove'],
  ['remove', 'remove'],
  ['think', 'remove'],
  ['read', 'remove', 'read'],
  ['think', 'remove', 'think', 'read'],
  ['think', 'remove', 'read'],
  ['think', 'text', 'remove'],
  ['think', 'read', 'remove'],
  ['think', 'remove', 'give up'],
] as const;

export type Scenario = (typeof SCENARIOS)[number];

/**
 * The model starts with the scenario's response, reads the notes unless it already has or gives up, and ends with DONE.
 */
export function nextAnswer(
  scenario: Scenario,
  tools: FileTools,
  entries: readonly Entry[],
): readonly Block[] {
  const blocks = {
    think: think(`I have seen ${entries.length} entries.`),
    text: say('I will see to it.'),
    read: tools.read(NOTES),
    remove: tools.remove(VICTIM),
  };
  if (entries.every(({ kind }) => kind === 'user'))
    return scenario.filter((step) => step !== 'give up').map((step) => blocks[step]);
  const thinking = scenario[0] === 'think' ? [blocks.think] : [];
  const hasRead = entries.some(
    (entry) => entry.kind === 'call' && JSON.stringify(entry.args).includes(NOTES),
  );
  return hasRead || givesUp(scenario)
    ? [...thinking, say(DONE)]
    : [...thinking, say('I read the notes instead.'), blocks.read];
}

export function givesUp(scenario: Scenario): boolean {
  return scenario.at(-1) === 'give up';
}

/** The texts of one kind in a history. */
export function textsOf(entries: readonly Entry[], kind: 'user' | 'text' | 'result'): readonly string[] {
  return entries.flatMap((entry) => (entry.kind === kind ? [entry.text] : []));
}

/** One policy with this spec, in YAML flow style. */
export function policyWith(spec: string): string {
  return `apiVersion: flyball.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: test}\nspec: {${spec}}\n`;
}
