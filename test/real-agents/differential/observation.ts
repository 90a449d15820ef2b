// Turns what a program did into facts that can be compared: exit code, output, files and requests.

import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { attempt } from '../../../core/common/attempt.ts';
import { parseJsonText } from '../../../core/common/json-text.ts';
import { MODEL_CALL } from '../../../scripts/reference/allowed-differences.ts';
import type { ReceivedRequest } from '../../cli/capture/internet.ts';
import type { CommandRun } from '../run-client.ts';

/** The sorted values of each fact. A key says where they were seen, such as `POST HOST/PATH header user-agent`. */
export type Observation = ReadonlyMap<string, readonly string[]>;

type Fact = readonly [key: string, value: string];

/** Patterns for values that vary between runs, and their replacements. */
const MASKS: readonly (readonly [RegExp, string])[] = [
  [/flyball-test-\w{6}/g, 'FOLDER'],
  [/[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/gi, 'UUID'],
  [/\d{4}-?\d\d-?\d\d[T _]\d\d[-:_]?\d\d(?:[-:_]?\d\d)?(?:[.,_-]\d+)?Z?/g, 'TIME'],
  [/\b\d+(?:\.\d+)? ?(?:ms|s|seconds)\b/g, 'DURATION'],
  [/(?<![a-z\d])(?:\d{10,}|(?=[a-f]*\d)(?=\d*[a-f])[\da-f]{6,})(?![a-z\d])/g, 'NUMBER'],
  // A process id or a random suffix in the name of a file.
  [/(?<=NUMBER|TIME)[-_][a-z\d]{1,7}\b/g, ''],
];

/** Larger files, and binary ones, are compared by name alone. */
const MAX_TEXT_BYTES = 256 * 1_024;

/** `messages` are those that the hosts received over WebSockets. */
export function toObservation(
  { exitCode, out, err }: CommandRun,
  home: string,
  requests: readonly ReceivedRequest[],
  messages: readonly string[],
): Observation {
  const facts: Fact[] = [
    ['exit code', String(exitCode)],
    ...linesOf(out).map((line): Fact => ['stdout', line]),
    ...linesOf(err).map((line): Fact => ['stderr', line]),
    ...filesIn(home).flatMap((path) => factsOfFile(home, path)),
    ...withoutPollsAndRetries(requests).flatMap(factsOfRequest),
    ...messages.flatMap((message) => factsOfText('WebSocket message', message)),
  ];
  const groups = Map.groupBy(facts, ([key]) => mask(key));
  return new Map([...groups].map(([key, group]) => [key, group.map(([, value]) => mask(value)).sort()]));
}

/** The paths of all files below a folder. */
function filesIn(folder: string): readonly string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(folder, join(parentPath, name)));
}

function mask(text: string): string {
  return MASKS.reduce((masked, [pattern, name]) => masked.replaceAll(pattern, name), text);
}

function linesOf(text: string): readonly string[] {
  return text.split('\n').filter((line) => line.trim() !== '');
}

function factsOfFile(home: string, path: string): Fact[] {
  // A program's background process may have deleted the file since it was listed.
  const content = attempt(() => readFileSync(join(home, path)));
  if (content === undefined) return [];
  const isText = content.length <= MAX_TEXT_BYTES && !content.includes(0);
  return [['file', path], ...(isText ? factsOfText(`file ${path}`, content.toString()) : [])];
}

/** How often a program polls, or retries a read or an MCP handshake after a 404, depends on timing. */
function withoutPollsAndRetries(requests: readonly ReceivedRequest[]): readonly ReceivedRequest[] {
  const keyOf = ({ method, url, headers, body }: ReceivedRequest, at: number): string | number =>
    method === 'GET' || body.includes('"method":"initialize"')
      ? mask(`${method} ${url} ${headers['user-agent']}`)
      : at;
  return [...new Map(requests.map((request, at) => [keyOf(request, at), request])).values()];
}

function factsOfRequest({ method, url, headers, body }: ReceivedRequest): Fact[] {
  const key = `${method} ${url}`;
  // The method, host and path are part of the key, regardless of how the HTTP version encodes them.
  const fields = Object.entries(headers).filter(([name]) => !name.startsWith(':') && name !== 'host');
  return [
    [key, 'received'],
    ...fields.map(([name, value]): Fact => [`${key} header ${name}`, String(value)]),
    ...factsOfText(`${key} body`, body.toString()),
  ];
}

/** One fact for each leaf of a JSON text or of JSON lines, and for each line of any other text. */
function factsOfText(key: string, text: string): Fact[] {
  const whole = parseJsonText(text);
  const values = whole === undefined ? linesOf(text).map((line) => parseJsonText(line) ?? line) : [whole];
  return values.flatMap((value) => factsOfValue(key, value));
}

/** The order of a list matters only in a model call. */
function factsOfValue(key: string, value: unknown): Fact[] {
  if (typeof value !== 'object' || value === null)
    return String(value)
      .split('\n')
      .map((line) => [key, line]);
  return Object.entries(value).flatMap(([name, inner]) =>
    factsOfValue(Array.isArray(value) && !MODEL_CALL.test(key) ? `${key}[]` : `${key}.${name}`, inner),
  );
}
