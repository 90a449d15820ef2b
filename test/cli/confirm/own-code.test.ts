// A user-chosen confirmation code. The process has only its hash.

import { hash } from 'node:crypto';
import { createServer } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { postConfirmed } from '../../../cli/confirm/confirmed-action.ts';
import { CONFIRMATION, chooseConfirmation, describeCode } from '../../../cli/confirm/shown-code.ts';
import { isConfirmed } from '../../../lib/admin/confirmation.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { createLoopbackAccess } from '../../../sidecar/identity/loopback-access.ts';
import type { PageAccess } from '../../../web/server/access.ts';

const CODE = 'Correct horse, battery-staple';
const parse = (text: string) => CONFIRMATION.parser.parse(text);

function confirmationOf(text: string) {
  const parsed = parse(text);
  if (parsed.kind !== 'valid') throw new Error(parsed.problem);
  return chooseConfirmation(parsed.value, { isErrOnScreen: () => false, err: () => undefined });
}

it('accepts only the exact code, and not its hash', () => {
  const sha256 = hash('sha256', CODE);
  const confirmation = confirmationOf(`sha256:${sha256.toUpperCase()}`);
  const typed = [CODE, CODE.toLowerCase(), sha256, '', '-'];
  expect(typed.filter((each) => isConfirmed(confirmation, each))).toEqual([CODE]);
  expect(describeCode(confirmation)).toBe('');
});

/** Serves the web UI's check of an action, and resolves to its address. */
async function serveActor(access: PageAccess): Promise<URL> {
  const server = createServer(async (request, response) => {
    const actor = await access.actor(request);
    response.writeHead('status' in actor ? actor.status : 200).end(JSON.stringify(actor));
  });
  onTestFinished(() => void server.close());
  return new URL(`http://127.0.0.1:${await listen(server, '127.0.0.1', 0)}`);
}

it("authorizes actions in a service's web UI with the confirmation code", async () => {
  const access = createLoopbackAccess(confirmationOf(`sha256:${hash('sha256', CODE)}`), 'ann');
  const origin = await serveActor(access);
  const act = async (code?: string) =>
    (await fetch(origin, { headers: code ? { 'flyball-code': code } : {} })).json();
  expect(access.proof).toBe('code');
  expect(await Promise.all([CODE, 'wrong', undefined].map(act))).toMatchObject([
    { name: 'ann', acts: 'all' },
    { status: 401 },
    { status: 401, detail: expect.stringContaining('that you chose for --confirmation') },
  ]);
});

it('shows a generated code in the terminal when the web UI asks for it, and tells the user to look there', async () => {
  const shown: string[] = [];
  const confirmation = chooseConfirmation('code', {
    isErrOnScreen: () => true,
    err: (text) => void shown.push(text),
  });
  const response = await fetch(await serveActor(createLoopbackAccess(confirmation, 'ann')));
  expect(await response.json()).toMatchObject({
    status: 401,
    detail: expect.stringContaining('in the terminal'),
  });
  expect(shown).toEqual([expect.stringMatching(/it is \w{5}-\w{5}\n$/)]);
});

it.each([
  ['spaces', 'two  spaces, and one', ''],
  ['non-ASCII letters', 'grüne Äpfel, 青い, voilà', ''],
  ['a trailing newline from `echo` in its hash', CODE, '\n'],
])('the CLI can confirm with a code that has %s', async (_, code, newline) => {
  const access = createLoopbackAccess(confirmationOf(`sha256:${hash('sha256', code + newline)}`), 'ann');
  const origin = await serveActor(access);
  const lines = [`${code}\r`];
  const terminal = { readLine: async () => lines.shift() ?? '', err: () => undefined };
  expect(await postConfirmed([{ name: 'serve', origin } as never], '/', terminal as never)).toEqual({
    answers: [{ name: 'ann', reads: 'all', acts: 'all' }],
    problems: [],
  });
});

it.each([
  ['sha256:', '64 hexadecimal digits'],
  [`sha256:${hash('sha256', CODE)} *stdin`, '64 hexadecimal digits'],
  [`sha256:${hash('sha256', '')}`, 'empty code'],
  [`sha256:${hash('sha256', '\n')}`, 'empty code'],
])('rejects %s', (text, problem) => {
  expect(parse(text)).toEqual({ kind: 'invalid', problem: expect.stringContaining(problem) });
});
