// All pods of e2e/manifests/protocols.yaml in one image. It lives next to the mocks, which e2e/ cannot import.
//   mocks             the servers that the agents call
//   researcher URL    an A2A agent with this URL in its card
//   call KIND COUNT   up to COUNT calls; prints `served`, or the first error
//   ask               sends one message to the researcher, and prints the reply
//   idle

import { CALLS, callUntilDenied } from './calls.ts';
import { serveMocks } from './mocks.ts';
import { askResearcher, serveResearcher } from './researcher.ts';

const [mode, word = '', count] = process.argv.slice(2);
const call = CALLS[word];

/** Exits explicitly, because the SDKs' open connections would keep the process running. */
function finish(text: string): void {
  process.stdout.write(text, () => process.exit());
}

if (mode === 'mocks') await serveMocks();
else if (mode === 'researcher') serveResearcher(word);
else if (mode === 'ask') finish(await askResearcher().catch(String));
else if (call !== undefined) finish(await callUntilDenied(call, Number(count)));
else setInterval(() => undefined, 1e6);
