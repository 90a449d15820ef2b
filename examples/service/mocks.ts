// A model and a payments API for the support service, so that it runs without any account.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { createProvider } from '../provider/provider.ts';
import { call, type Script, say } from '../provider/script/script.ts';

/** Refunds each amount that a message names, as in "Refund 500 for A1". Then it repeats what the tool has said. */
const script: Script = ({ entries }) => {
  const results = entries.slice(entries.findLastIndex(({ kind }) => kind !== 'result') + 1);
  const textOf = (entry: (typeof entries)[number] | undefined): string =>
    entry?.kind === 'call' ? '' : (entry?.text ?? '');
  if (results.length > 0) return [say(results.map(textOf).join(' '))];
  const wanted = [...textOf(entries.at(-1)).matchAll(/(\d+) for (\w+)/g)];
  const refunds = wanted.map(([, amount, order]) => call('refund', { order, amount: Number(amount) }));
  return refunds.length > 0 ? refunds : [say('How can I help?')];
};

type MockOptions = {
  readonly host: string;
  readonly modelPort: number;
  readonly paymentsPort: number;
  /** The bearer token that the payments API requires. */
  readonly key: string;
};

/** Starts both. `POST /refund` pays, and any `GET` lists the refunds so far. */
export async function startMocks({ host, modelPort, paymentsPort, key }: MockOptions) {
  const model = await createProvider({ host, port: modelPort, script });
  const refunds: unknown[] = [];
  const payments = createServer(async (request, response) => {
    if (request.method === 'GET') return response.end(JSON.stringify(refunds));
    if (request.headers.authorization !== `Bearer ${key}`) return response.writeHead(401).end();
    refunds.push(await json(request).catch(() => 'unreadable'));
    return response.end('The money is on its way.');
  });
  await once(payments.listen(paymentsPort, host), 'listening');
  return {
    modelUrl: model.openaiBaseUrl,
    paymentsUrl: `http://${host}:${(payments.address() as AddressInfo).port}`,
    refunds,
    close: async (): Promise<void> => {
      payments.close().closeAllConnections();
      await model.close();
    },
  };
}
