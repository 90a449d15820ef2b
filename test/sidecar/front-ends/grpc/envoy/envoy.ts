// A real Envoy with the example's configuration, in front of a service that reports tokens. Both stop when the test
// ends.

import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import { ENVOY } from '../../../../../bench/peers/envoy.ts';
import { startProgram } from '../../../../../bench/proof/program.ts';
import { findFreePort } from '../../../../../examples/processes/free-port.ts';
import { createFolder } from '../../../../folder.ts';

const EXAMPLE = readFileSync(new URL('../../../../../examples/envoy/envoy.yaml', import.meta.url), 'utf8');

/** The token counts that the service reports for each call. */
const TOKENS = { 'x-input-tokens': 400, 'x-output-tokens': 200 };

export type Envoy = {
  readonly url: string;
  /** The number of requests that have reached the service. */
  arrived(): number;
};

/** `grpcTarget` is HOST:PORT of the sidecar. `edit` changes the configuration. */
export async function startEnvoy(grpcTarget: string, edit = (text: string) => text): Promise<Envoy> {
  const [program = ''] = ENVOY.programs;
  if (!existsSync(program)) throw new Error(`Envoy is missing: ${ENVOY.fix}`);
  let arrived = 0;
  const service = createServer((_, response) => {
    arrived += 1;
    response.writeHead(200, { 'content-type': 'application/json', ...TOKENS }).end('{}');
  });
  await once(service.listen(0, '127.0.0.1'), 'listening');
  const port = await findFreePort();
  const ports: Record<string, unknown> = {
    10000: port,
    15581: grpcTarget.split(':')[1],
    8080: (service.address() as AddressInfo).port,
  };
  const text = edit(EXAMPLE).replaceAll(/(?<=port_value: )\d+/g, (usual) => String(ports[usual]));
  const folder = createFolder({ 'envoy.yaml': text });
  onTestFinished(() => {
    service.close().closeAllConnections();
    folder.remove();
  });
  const envoy = await startProgram(
    { name: 'envoy', program, words: ENVOY.words('envoy.yaml', port), port },
    folder.path,
  );
  onTestFinished(() => envoy.kill());
  return { url: `http://127.0.0.1:${port}`, arrived: () => arrived };
}
