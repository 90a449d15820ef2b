import { expect, it } from 'vitest';
import { CLIENTS, clientOfWord } from '../../../lib/agent-env/clients.ts';
import { TERMINAL_AGENTS } from './agents.ts';

/** The known agents that the terminal table cannot drive, by name, each with the reason. */
const NOT_DRIVEN: Readonly<Record<string, string>> = {};

it('every known agent has a row in the terminal table, or a reason why not', () => {
  const driven = TERMINAL_AGENTS.map(({ command: [word] }) => clientOfWord(word));
  const others = CLIENTS.filter((client) => client.commands.length > 0 && !driven.includes(client));
  expect(others.map(({ name }) => name)).toEqual(Object.keys(NOT_DRIVEN));
});
