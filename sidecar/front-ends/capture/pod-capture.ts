// Captures the calls of a pod (docs/guides/agents-and-providers.md#capture-in-a-pod). The pod's agents keep running
// when the sidecar restarts, and they have the port number and the CA cached in memory. The port is therefore fixed,
// and the certificates are saved where only the sidecar can read them.

import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod/mini';
import {
  POD_HOOK_FOLDER,
  ROOT_VARIABLES,
  type TrustVariable,
  tunnelVariables,
} from '../../../lib/agent-env/capture-variables.ts';
import { CAPTURE_PORT } from '../../../lib/agent-env/ports.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { Egress } from '../../../lib/runtime/outbound/egress.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { isMissing, replaceFile } from '../../../lib/state-file/replace-file.ts';
import { writeCaFolders } from './ca-folder.ts';
import type { CaptureCertificates, Captured, ServerCertificate } from './captured.ts';
import { createCertificates } from './certificates.ts';
import { type TrustedRoots, writeHookFolder } from './hook-folder.ts';
import { type CaptureContext, openCapture } from './open-capture.ts';

export type PodCapture = {
  /** `auto` is `all` for agents that trust the sidecar's CA through SSL_CERT_DIR. */
  readonly mode: Captured['mode'] | 'auto';
  readonly stateFolder: string;
  /** The port and folder default to the values that are injected into agent containers. */
  readonly port?: number;
  readonly hookFolder?: string;
};

const FILE = 'capture-certificates.json';

const SERVER = { names: z.array(z.string()), cert: z.string() };
const SHARED = { ca: z.string(), key: z.string() };

/** Format 1 has one server certificate for all names. */
const SAVED_CERTIFICATES = z.discriminatedUnion('format', [
  z.object({ format: z.literal(1), ...SHARED, ...SERVER }),
  z.object({ format: z.literal(2), ...SHARED, servers: z.array(z.object(SERVER)) }),
]);

/** Certificates that expire within this time are replaced at startup. */
const MIN_VALIDITY_MS = 30 * 86_400_000;

/** How often the pod's CAs are checked for a change. */
const CHECK_MS = 1_000;

/**
 * Starts capture in a pod, and resolves once agents may start.
 * @throws Problem or a system error (as a rejection) if capture cannot be set up.
 */
export async function openPodCapture(
  { mode, stateFolder, port = CAPTURE_PORT, hookFolder = POD_HOOK_FOLDER }: PodCapture,
  context: CaptureContext & { readonly clock: Clock },
): ReturnType<typeof openCapture> {
  const { table, clock, log } = context;
  // A container spec copied from an injected pod has the sidecar itself as its proxy, which would make every tunnel
  // loop forever.
  if (table.options.proxy?.httpsProxy === tunnelVariables(port).HTTPS_PROXY)
    throw new Problem('INVALID', "a container's HTTPS_PROXY points to this sidecar: remove it from the pod");
  const file = join(stateFolder, FILE);
  const saved = await readSaved(file, clock.wallMs(), log);
  const certify = async (names: readonly string[]): Promise<CaptureCertificates> => {
    if (saved !== undefined) return saved;
    const made = createCertificates(names, clock.wallMs());
    await replaceFile(file, JSON.stringify({ format: 2, ...made }));
    return made;
  };
  const captured = await openCapture({ mode: mode === 'auto' ? 'all' : mode, certify }, context, port);
  try {
    if (mode === 'auto') writeCaFolders(hookFolder, captured.ca);
    const stop = keepHookFolder(
      hookFolder,
      captured,
      captured.mode === 'all' ? table.options.podCas : undefined,
      context,
    );
    return { ...captured, close: () => captured.close().finally(stop) };
  } catch (error) {
    await captured.close();
    throw new Problem(
      'UNAVAILABLE',
      `failed to write the capture hooks to ${hookFolder}: check whether the node's disk is full`,
      error,
    );
  }
}

/**
 * Writes the folder now, and whenever `podCas` change, until the returned function is called. Only the first write
 * throws.
 */
function keepHookFolder(
  folder: string,
  captured: Captured,
  podCas: Egress['podCas'],
  { clock, log }: { readonly clock: Clock; readonly log: Pick<Log, 'warn'> },
): () => void {
  let written = podCas?.certificates;
  const write = (): unknown => writeHookFolder(folder, captured, toTrusted(captured.mode, written));
  write();
  const follow = (): void => {
    const now = podCas?.certificates;
    if (now === written) return;
    written = now;
    try {
      write();
    } catch (error) {
      log.warn('failed to update the CA certificates for the agent', { error });
    }
  };
  const timer = podCas && clock.every(CHECK_MS, follow);
  return () => timer?.cancel();
}

/** Returns the saved certificates, or undefined if new ones must be generated. */
async function readSaved(
  file: string,
  wallMs: number,
  log: Pick<Log, 'warn'>,
): Promise<CaptureCertificates | undefined> {
  try {
    const saved = SAVED_CERTIFICATES.parse(JSON.parse(await readFile(file, 'utf8')));
    const servers = saved.format === 1 ? [{ names: saved.names, cert: saved.cert }] : saved.servers;
    const isValid = ({ cert }: ServerCertificate): boolean =>
      new X509Certificate(cert).validToDate.getTime() - wallMs > MIN_VALIDITY_MS;
    if (servers.length > 0 && servers.every(isValid)) return { ca: saved.ca, key: saved.key, servers };
  } catch (error) {
    if (isMissing(error)) return undefined;
  }
  // Do not log the error, which may contain the key.
  log.warn(
    'the saved capture certificates are corrupt or about to expire, and running agents do not trust the new ones: replace the pod',
    { file },
  );
  return undefined;
}

/** The sidecar cannot read the root CAs in an agent's image, so agents get the sidecar's own trust store. */
function toTrusted(mode: Captured['mode'], cas: readonly string[] = []): TrustedRoots {
  if (mode === 'hooks') return new Map();
  const roots = [...process.getBuiltinModule('node:tls').rootCertificates, ...cas];
  return new Map<TrustVariable | 'java', readonly string[]>([
    ['java', roots],
    ...ROOT_VARIABLES.map((name) => [name, roots] as const),
    ['NODE_EXTRA_CA_CERTS', cas],
  ]);
}
