// The connection to an OpenTelemetry collector: endpoint, resource attributes and timeouts.

import { randomUUID } from 'node:crypto';
import type { Agent } from 'node:http';
import type { Attributes } from '@opentelemetry/api';
import { type ExportResult, ExportResultCode, getNumberFromEnv, getStringFromEnv } from '@opentelemetry/core';
import {
  detectResources,
  envDetector,
  type Resource,
  resourceFromAttributes,
} from '@opentelemetry/resources';
import { createClock } from '../clock.ts';
import type { Log } from '../log.ts';
import { createAgent } from '../outbound/client.ts';
import type { Egress } from '../outbound/egress.ts';
import { Problem } from '../problem.ts';
import { readTextFileSync } from '../text-file.ts';
import { within } from '../wait.ts';

/** The default timeout. It is short, because an exporter's retry timers keep the process alive for this long. */
const USUAL_TIMEOUT_MS = 2_000;
const MAX_TIMEOUT_MS = 60_000;
const MIN_MS = 100;

const INSTANCE_ID = randomUUID();

export type Signal = 'traces' | 'metrics';

/** Sends data to the collector, and resolves to whether it was accepted. Never rejects. */
export type SendToCollector<Data> = (data: Data) => Promise<boolean>;

type Exporter<Data> = { export(data: Data, done: (result: ExportResult) => void): void };
type ExporterClass<Data> = new (config: {
  url: string;
  timeoutMillis: number;
  httpAgentOptions: () => Promise<Agent>;
}) => Exporter<Data>;

export class Collector {
  /**
   * OTEL_RESOURCE_ATTRIBUTES plus this process's name and instance. The name and instance take precedence, because
   * OTEL_SERVICE_NAME may be meant for the agent.
   */
  readonly resource: Resource;
  /** OTEL_EXPORTER_OTLP_TIMEOUT: the timeout for one export with its retries, and for the final flush. */
  readonly timeoutMs = readMs('OTEL_EXPORTER_OTLP_TIMEOUT', USUAL_TIMEOUT_MS, MAX_TIMEOUT_MS);
  readonly #endpoint: URL;
  readonly #log: Pick<Log, 'warn'>;
  readonly #egress: Egress;
  readonly #closing = new AbortController();

  constructor(
    endpoint: URL,
    reporter: Attributes & { 'service.name': string },
    log: Pick<Log, 'warn'>,
    egress: Egress,
  ) {
    this.#egress = egress;
    this.#endpoint = endpoint;
    this.#log = log;
    const own = resourceFromAttributes({ ...reporter, 'service.instance.id': INSTANCE_ID });
    this.resource = detectResources({ detectors: [envDetector] }).merge(own);
  }

  /**
   * Creates a sender, which logs only the first of consecutive failures.
   *
   * @throws Problem (INVALID) if a certificate or key cannot be read.
   */
  open<Data>(signal: Signal, Exporter: ExporterClass<Data>): SendToCollector<Data> {
    const url = `${this.#endpoint.href.replace(/\/+$/, '')}/v1/${signal}`;
    const tls = {
      ca: readPem(signal, 'CERTIFICATE'),
      cert: readPem(signal, 'CLIENT_CERTIFICATE'),
      key: readPem(signal, 'CLIENT_KEY'),
    };
    // The timeout of an exporter begins only once it is connected, so the HTTP agent needs one too.
    const options = { tls, timeoutMs: this.timeoutMs, signal: this.#closing.signal };
    const httpAgentOptions = () => createAgent(this.#egress, this.#endpoint, options);
    const withheld = findForeignHeaders(signal, this.#endpoint);
    if (withheld.length > 0)
      this.#log.warn(
        `${signal} are exported without the headers in ${withheld.join(' and ')}, because those are for another collector: to send them, set OTEL_EXPORTER_OTLP_ENDPOINT to the value of --otlp-endpoint`,
      );
    const createExporter = () =>
      withoutVariables(
        withheld,
        () => new Exporter({ url, timeoutMillis: this.timeoutMs, httpAgentOptions }),
      );
    let exporter = createExporter();
    let wasTaken = true;
    return async (data) => {
      const { code, error } = await new Promise<ExportResult>((done) => exporter.export(data, done)).catch(
        toFailure,
      );
      const isTaken = code === ExportResultCode.SUCCESS;
      if (wasTaken && !isTaken)
        this.#log.warn(
          `failed to export ${signal} to the collector: check --otlp-endpoint (OTLP over HTTP) and --otlp-signals`,
          {
            origin: this.#endpoint.origin,
            reason: causeOf(error),
          },
        );
      wasTaken = isTaken;
      // Recreate the exporter after a failure: its HTTP agent decides only once whether to use the proxy, and the
      // collector's name may not have resolved at that time.
      if (!isTaken) exporter = createExporter();
      return isTaken;
    };
  }

  /** Waits at most `timeoutMs` for these last exports, then closes every connection. */
  async close(last: readonly (Promise<void> | undefined)[]): Promise<void> {
    await within(createClock(), this.timeoutMs, Promise.allSettled(last));
    this.#closing.abort();
  }
}

/**
 * Reads a duration in milliseconds from a standard OTEL_ variable, and clamps it between MIN_MS and `maxMs`. A value
 * that is not a positive number counts as unset, as the standard requires.
 */
export function readMs(variable: string, usualMs: number, maxMs: number): number {
  const givenMs = getNumberFromEnv(variable) ?? 0;
  return givenMs > 0 ? Math.min(Math.max(givenMs, MIN_MS), maxMs) : usualMs;
}

/** Returns the variables with headers that were configured for another origin, such as the agent's own collector. */
function findForeignHeaders(signal: Signal, { origin }: URL): string[] {
  const endpoints = ['', 'TRACES_', 'METRICS_', 'LOGS_'].map((each) => `OTEL_EXPORTER_OTLP_${each}ENDPOINT`);
  const [configured = ''] = variablesOf(signal, 'ENDPOINT').flatMap((name) => getStringFromEnv(name) ?? []);
  const isOwn = !endpoints.some(isSet) || URL.parse(configured)?.origin === origin;
  return isOwn ? [] : variablesOf(signal, 'HEADERS').filter(isSet);
}

function isSet(variable: string): boolean {
  return getStringFromEnv(variable) !== undefined;
}

/** The standard variables for one option of a signal, in order of precedence. */
function variablesOf(signal: Signal, option: string): readonly string[] {
  return [`OTEL_EXPORTER_OTLP_${signal.toUpperCase()}_${option}`, `OTEL_EXPORTER_OTLP_${option}`];
}

/** An exporter's constructor reads the headers from the environment, and has no option to ignore them. */
function withoutVariables<T>(names: readonly string[], create: () => T): T {
  const hidden = Object.fromEntries(names.map((name) => [name, process.env[name]]));
  for (const name of names) delete process.env[name];
  try {
    return create();
  } finally {
    Object.assign(process.env, hidden);
  }
}

function toFailure(error: Error): ExportResult {
  return { code: ExportResultCode.FAILED, error };
}

/**
 * Returns an HTTP status or a system error code. The collector's message is never returned, because it may quote a key.
 */
function causeOf(error: (Error & { readonly code?: number | string }) | undefined): string {
  const { code = 'ABORT_ERR' } = error ?? {};
  return code === 'ABORT_ERR'
    ? 'the request timed out, or the collector responded with a retryable error'
    : String(code);
}

/**
 * Reads a PEM file from the standard variables, because our agent options replace those that the exporter would build.
 */
function readPem(signal: Signal, kind: string): Buffer | undefined {
  for (const variable of variablesOf(signal, kind)) {
    const file = getStringFromEnv(variable);
    try {
      if (file !== undefined) return Buffer.from(readTextFileSync(file));
    } catch (error) {
      throw new Problem('INVALID', `${variable}: failed to read ${file}`, error);
    }
  }
  return undefined;
}
