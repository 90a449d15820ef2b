// Reads a pod's private CA certificates from files and folders in its volumes. They may appear late, for example from
// an init container, and they may be rotated.

import { readdirSync, readFileSync, type Stats, statSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { readTextFileSync } from '../../lib/runtime/text-file.ts';
import { fromKeyStore } from './key-store.ts';

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Linux CA bundles are a few hundred KiB, and CA folders have about 300 entries. */
const MAX_FILE_BYTES = 4 * 2 ** 20;
const MAX_FILES = 2_000;

export class PodCas {
  readonly #paths: readonly string[];
  readonly #log: Pick<Log, 'warn'>;
  #version: string | undefined;
  #certificates: readonly string[] = [];

  constructor(paths: readonly string[], log: Pick<Log, 'warn'>) {
    this.#paths = paths;
    this.#log = log;
  }

  /**
   * The certificates in PEM. Returns the same array until one changes. Unreadable paths are logged and skipped. Never
   * throws.
   */
  get certificates(): readonly string[] {
    const version = this.#paths.map(versionOf).join();
    if (version === this.#version) return this.#certificates;
    this.#version = version;
    const read = [...new Set(this.#paths.flatMap((path) => this.#read(path)))];
    if (read.join() !== this.#certificates.join()) this.#certificates = read;
    return this.#certificates;
  }

  #read(path: string): string[] {
    const found = readCertificates(path);
    if (found.length === 0)
      this.#log.warn(
        'failed to read any CA certificate: the file must exist, be in PEM format, and be readable by all users',
        {
          file: path,
        },
      );
    return found;
  }
}

/**
 * Reads the certificates from a PEM file, a Java trust store or a folder, and returns them as PEM. Returns an empty
 * list if the path cannot be read.
 */
export function readCertificates(path: string): string[] {
  return filesAt(path).flatMap(certificatesIn);
}

function statOf(path: string): Stats | undefined {
  return attempt(() => statSync(path));
}

/**
 * Returns a value that changes whenever the file or folder changes. Kubelet updates a volume by swapping a link, which
 * changes the folder and every file.
 */
function versionOf(path: string): string {
  const stats = statOf(path);
  return stats === undefined ? '' : `${stats.ino} ${stats.size} ${stats.ctimeMs}`;
}

function filesAt(path: string): string[] {
  const names = attempt(() => readdirSync(path));
  return names?.slice(0, MAX_FILES).map((name) => join(path, name)) ?? [path];
}

function certificatesIn(file: string): string[] {
  const stats = statOf(file);
  // Read only regular files, because reading a pipe would block every call.
  if (stats?.isFile() !== true || stats.size > MAX_FILE_BYTES) return [];
  return attempt(() => readTextFileSync(file).match(CERTIFICATE) ?? fromKeyStore(readFileSync(file))) ?? [];
}
