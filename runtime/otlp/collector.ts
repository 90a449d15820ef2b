// The way to an OpenTelemetry collector: where it is, who reports to it, and how long it may take.

import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Attributes } from '@opentelemetry/api';
import { type ExportResult, ExportResultCode, getNumberFromEnv, getStringFromEnv } from '@opentelemetry/core';
import {
  detectResources,
  envDetector,
  type Resource,
  resourceFromAttributes,
} from '@opentelemetry/resources';
import type { Log } from '../log.ts';
import { Problem } from '../problem.ts';

/** Short, because the timers of an exporter's retries keep a process alive for so long. */
const USUAL_TIMEOUT_MS = 2_000;
const MAX_TIMEOUT_MS = 60_000;
const MIN_MS = 100;

const INSTANCE_ID = randomUUID();

export type Signal = 'traces' | 'metrics';

/** Resolves to whether the collector took it; never rejects. */
export type Send<Data> = (data: Data) => Promise<boolean>;

type Exporter<Data> = { export(data: Data, done: (result: ExportResult) => void): void };
type ExporterClass<Data> = new (config: {
  url: string;
  timeoutMillis: number;
  httpAgentOptions: object;
}) => Exporter<Data>;

export class Collector {
  /** OTEL_RESOURCE_ATTRIBUTES, under the name and instance of this process: OTEL_SERVICE_NAME may be that of an agent. */
  readonly resource: Resource;
  /** For one export with its retries, and for all that is left at the end: OTEL_EXPORTER_OTLP_TIMEOUT. */
  readonly timeoutMs = readMs('OTEL_EXPORTER_OTLP_TIMEOUT', USUAL_TIMEOUT_MS, MAX_TIMEOUT_MS);
  readonly #endpoint: URL;
  readonly #log: Pick<Log, 'warn'>;
  readonly #closing = new AbortController();

  constructor(endpoint: URL, reporter: Attributes & { 'service.name': string }, log: Pick<Log, 'warn'>) {
    this.#endpoint = endpoint;
    this.#log = log;
    const own = resourceFromAttributes({ ...reporter, 'service.instance.id': INSTANCE_ID });
    this.resource = detectResources({ detectors: [envDetector] }).merge(own);
  }

  /** The first of the failures in a row is logged. Throws a Problem (INVALID) when a certificate or key cannot be read. */
  open<Data>(signal: Signal, Exporter: ExporterClass<Data>): Send<Data> {
    const url = `${this.#endpoint.href.replace(/\/+$/, '')}/v1/${signal}`;
    const httpAgentOptions = {
      // The timeout of an exporter begins only once it is connected.
      ...{ keepAlive: true, timeout: this.timeoutMs, signal: this.#closing.signal },
      ca: readPem(signal, 'CERTIFICATE'),
      cert: readPem(signal, 'CLIENT_CERTIFICATE'),
      key: readPem(signal, 'CLIENT_KEY'),
    };
    const exporter = new Exporter({ url, timeoutMillis: this.timeoutMs, httpAgentOptions });
    let wasTaken = true;
    return async (data) => {
      const { code, error } = await new Promise<ExportResult>((done) => exporter.export(data, done)).catch(
        toFailure,
      );
      const isTaken = code === ExportResultCode.SUCCESS;
      if (wasTaken && !isTaken)
        this.#log.warn(
          `the collector takes no ${signal}: check --otlp-endpoint (OTLP over HTTP) and --otlp-signals`,
          {
            origin: this.#endpoint.origin,
            reason: causeOf(error),
          },
        );
      wasTaken = isTaken;
      return isTaken;
    };
  }

  /** Waits for these last exports, `timeoutMs` at most, and ends every connection. */
  async close(last: readonly (Promise<void> | undefined)[]): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    const timeUp = new Promise((resolve) => {
      timer = setTimeout(resolve, this.timeoutMs);
    });
    await Promise.race([Promise.allSettled(last), timeUp]);
    clearTimeout(timer);
    this.#closing.abort();
  }
}

/** A standard variable in milliseconds, within bounds. One that is no positive number counts as not set, as the standard demands. */
export function readMs(variable: string, usualMs: number, maxMs: number): number {
  const givenMs = getNumberFromEnv(variable) ?? 0;
  return givenMs > 0 ? Math.min(Math.max(givenMs, MIN_MS), maxMs) : usualMs;
}

function toFailure(error: Error): ExportResult {
  return { code: ExportResultCode.FAILED, error };
}

/** An HTTP status or the system's code. Not the collector's own words, which may quote a key. */
function causeOf(error: (Error & { readonly code?: number | string }) | undefined): string {
  const { code = 'ABORT_ERR' } = error ?? {};
  return code === 'ABORT_ERR' ? 'no answer in time, or one that says to try later' : String(code);
}

/** Options for the connections replace those that an exporter makes of these variables. */
function readPem(signal: Signal, kind: string): Buffer | undefined {
  for (const variable of [
    `OTEL_EXPORTER_OTLP_${signal.toUpperCase()}_${kind}`,
    `OTEL_EXPORTER_OTLP_${kind}`,
  ]) {
    const file = getStringFromEnv(variable);
    try {
      if (file !== undefined) return readFileSync(file);
    } catch (error) {
      throw new Problem('INVALID', `${variable}: the file ${file} cannot be read`, error);
    }
  }
  return undefined;
}
