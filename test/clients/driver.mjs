// Makes the calls given in the first argument, using the installed TypeScript client. The contract is in drivers.ts.

import { readSync, writeSync } from 'node:fs';
import { DeniedError, limited, reportUsage } from '@flyball/client';

const say = (event) => writeSync(1, `${JSON.stringify(event)}\n`);

async function call({ tool, args = {}, usage = {}, does, ...options }) {
  const cancelling = new AbortController();
  let runs = 0;
  const fn = async () => {
    runs += 1;
    reportUsage(usage);
    reportUsage(usage);
    if (does === 'block') {
      say('running');
      readSync(0, Buffer.alloc(1));
    }
    if (does === 'hang') await new Promise(() => undefined);
    if (does === 'cancel') cancelling.abort();
    if (does === 'cancel' || does === 'throw') throw new Error('own');
    return 'done';
  };
  if (does === 'leave') process.stdin.once('data', () => cancelling.abort()).unref();
  try {
    return { result: await limited(tool, fn, options)(args, { signal: cancelling.signal }), runs };
  } catch (error) {
    if (error instanceof DeniedError) return { denied: { ...error, message: error.message }, runs };
    return { error: cancelling.signal.aborted ? 'cancelled' : error.message, runs };
  }
}

/** Makes calls that each fail or are cancelled at some point before they complete. */
async function storm({ tool, count }) {
  const runs = new Uint8Array(count);
  const fail = limited(tool, async ({ at }) => {
    runs[at] += 1;
    await new Promise(setImmediate);
    throw new Error('own');
  });
  let next = 0;
  let ended = 0;
  const work = async () => {
    for (let at = next++; at < count; at = next++) {
      const signal = at % 2 === 0 ? undefined : AbortSignal.timeout(at % 23);
      await fail({ at }, { signal }).catch((error) => {
        if (error.message === 'own' || error === signal?.reason) ended += 1;
      });
    }
  };
  await Promise.all(Array.from({ length: 16 }, work));
  return { result: ended, runs: Math.max(...runs) };
}

for (const each of JSON.parse(process.argv[2])) say(await (each.count ? storm(each) : call(each)));
