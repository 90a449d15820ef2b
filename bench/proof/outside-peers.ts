// Loads external gateways configured with `PEER_NAME=PATH` variables. The contract is in bench/README.md, "Another
// gateway".

import { resolve } from 'node:path';
import { findFreePort } from '../../examples/processes/free-port.ts';
import { type Deployment, type Gateway, INSTANCES, type Site } from './gateway.ts';
import { outputOf } from './program.ts';

/** Returns one gateway per `PEER_NAME` variable. */
export function outsidePeers(env: Readonly<Record<string, string | undefined>>): readonly Gateway[] {
  return Object.entries(env).flatMap(([variable, path]) => {
    const id = /^PEER_(\w+)$/.exec(variable)?.[1]?.toLowerCase();
    if (id === undefined || path === undefined || path === '') return [];
    const program = resolve(path);
    const failed = `\`${path} version\` failed; ${variable} takes the path of a program`;
    const versions = (): string => outputOf(program, ['version'], failed);
    return [{ id, name: id, versions, deploy: (site: Site) => deploy(program, site) }];
  });
}

async function deploy(program: string, { providerUrl, budgetTokens }: Site): Promise<Deployment> {
  const storePort = await findFreePort();
  const env = {
    PROOF_STORE_PORT: `${storePort}`,
    PROOF_UPSTREAM: `${providerUrl}/v1`,
    PROOF_BUDGET_TOKENS: `${budgetTokens}`,
  };
  const instances = INSTANCES.map(async (name) => {
    const port = await findFreePort();
    const baseUrl = (): string => `http://127.0.0.1:${port}/v1`;
    return { name, program, words: ['instance'], env: { ...env, PROOF_PORT: `${port}` }, port, baseUrl };
  });
  return {
    shared: [{ name: 'store', program, words: ['store'], env, port: storePort }],
    instances: await Promise.all(instances),
  };
}
