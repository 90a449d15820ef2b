// Lists the bounds on counts in the code that receives calls. A new one fails this test until it is listed. If it rejects
// a call, use `denyAtCapacity`, record the denial, and add it to docs/reference/errors.md.

import { globSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const SIDECAR = fileURLToPath(new URL('../../sidecar/', import.meta.url));

/** What happens at each bound. */
const BOUNDS = {
  'front-ends/capture/capture-port.ts MAX_NAMED_HOSTS': 'stops logging',
  'front-ends/grpc/grpc-server.ts MAX_CONNECTIONS': 'closes the connection before any request',
  'front-ends/grpc/reservation-registry.ts MAX_OPEN': 'TOO_MANY_RESERVATIONS',
  'front-ends/grpc/reservation-registry.ts MAX_OPEN_PER_CONNECTION': 'TOO_MANY_RESERVATIONS',
  'front-ends/grpc/watchers.ts MAX_WATCHERS': 'TOO_MANY_WATCHERS',
  'front-ends/http/abandoned-calls.ts MAX_DRAINS': 'estimates the usage',
  'front-ends/http/background-jobs.ts MAX_OPEN_JOBS': 'settles the oldest later',
  'front-ends/http/cap-edits.ts MAX_MODELS': 'clears a cache',
  'front-ends/http/kept-slots.ts MAX_AWAITED': 'keeps the slots for the full time',
  'front-ends/http/tool-servers.ts MAX_UNREAD_MODELS': 'stops logging',
  'front-ends/join/joined-routes.ts MAX_REPORTED_HOSTS': 'stops logging',
  'front-ends/gateway/boundary/caller-headers.ts MAX_REPORTED': 'stops logging',
  'front-ends/gateway/callers/failure-log.ts MAX_ADDRESSES': 'stops counting addresses',
  'front-ends/gateway/objects/upload-search.ts MAX_REFERENCES': 'no batch can use the file',
  'front-ends/gateway/objects/owned-objects.ts MAX_BUFFERED_BYTES': 'OWNERS_UNAVAILABLE',
  'front-ends/gateway/objects/references.ts MAX_REFERENCES': 'the request is malformed',
  'front-ends/gateway/peers/peer-port.ts MAX_CONNECTIONS': 'the forwarding replica tries the next one',
  'front-ends/websocket/event-fields.ts MAX_FIELDS': 'the event is invalid',
  'front-ends/websocket/realtime/tool-gate.ts MAX_CALLS': 'the response is invalid',
  'front-ends/websocket/responses/responses-session.ts MAX_LANES': 'the event is invalid',
  'front-ends/websocket/sockets.ts MAX_SOCKETS': 'the client falls back to HTTP',
  'mcp/stdio/relay.ts MAX_OPEN': 'TOO_MANY_CALLS',
  'mcp/stdio/relay.ts MAX_PENDING_IDS': 'stops refunding',
  'tasks/tasks.ts MAX_OPEN': 'TOO_MANY_TASKS',
  'tasks/tasks.ts MAX_WATCHERS': 'TOO_MANY_TASKS',
  'tasks/webhooks.ts MAX_SENDING': 'sends later',
};

/** Returns `FILE MATCH` for the first group of each match. */
function findInSources(pattern: RegExp): string[] {
  const found = globSync('{a2a,front-ends,mcp,tasks,transport}/**/*.ts', { cwd: SIDECAR }).flatMap((file) =>
    Array.from(readFileSync(SIDECAR + file, 'utf8').matchAll(pattern), ([, match]) => `${file} ${match}`),
  );
  return [...new Set(found)].sort();
}

it('every bound on a count says what happens to a call beyond it', () => {
  const bound =
    /(?:(?:size|[cC]ount|claims|used|open|connections) (?:[<>]=?|===) |maxConnections = |SharedCapacity\()(MAX_\w+)/g;
  expect(findInSources(bound)).toEqual(Object.keys(BOUNDS).sort());
});

it('no front end writes an overload status without a denial', () => {
  expect(
    findInSources(/(?:status(?:Code)?(?::| =) |(?:begin|writeHead|Response)\()(429|503|529)\b/g),
  ).toEqual([]);
});
