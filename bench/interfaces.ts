// What does a call cost through each interface?
//
// Each row sends a small and a large input through one feature, and through a reference that lacks it.
// Run: make bench ONLY=interfaces; ROWS='tls mcp_stdio_small' selects rows

import { H2CClient } from 'undici';
import {
  type Connection,
  compressing,
  type Encoding,
  overHttp,
  overWebSocket,
  withHeader,
} from './interfaces/connections.ts';
import { embeddings, firstTurns, longTurns, questions, screenshots, searches } from './interfaces/loads.ts';
import { type Side, toRow } from './interfaces/measure.ts';
import {
  startBare,
  startBehindProxy,
  startCapturing,
  startForwarding,
  startGateway,
  startJoined,
  startSidecar,
  startSigning,
  startTracing,
  startUnderControl,
  startWithTls,
} from './interfaces/model-subjects.ts';
import { QUESTIONS, type QuestionApi } from './interfaces/questions.ts';
import { startRig } from './interfaces/rig.ts';
import type { Subject } from './interfaces/subject.ts';
import { buildLog, generate, scatter } from './interfaces/texts.ts';
import { startForTools, startLimited, startMcpOnStdio, startWithGrpc } from './interfaces/tool-subjects.ts';
import { pinLoad } from './pinned-process.ts';
import { runRows } from './rows.ts';
import { RESPONSES } from './turn/responses.ts';

function modelCalls(start: Side['start'], api: QuestionApi = QUESTIONS.messages): Side {
  return { start, loads: { small: questions(api), large: longTurns(api.turns) } };
}

/** A plain sidecar, whose callers connect in another way. */
function connecting(connect: (sidecar: Subject & { readonly url: string }) => Connection): Side['start'] {
  return async (rig) => {
    const sidecar = await startSidecar(rig);
    return { ...sidecar, connect: () => connect(sidecar) };
  };
}

const compressed = (encoding: Encoding) => connecting((sidecar) => compressing(sidecar.connect(), encoding));
const acceptingGzip = connecting((sidecar) => withHeader(sidecar.connect(), 'accept-encoding', 'gzip'));
const overHttp2 = connecting(({ url }) => overHttp(new H2CClient(url)));

const STREAMS = { small: firstTurns(RESPONSES), large: longTurns(RESPONSES) };
const IMAGES = { small: screenshots(1, 50_000, 25), large: screenshots(5, 750_000, 2) };
const TEXTS = generate(256, (at) => buildLog(`text-${at}`, 1_500));
const TOKEN_IDS = generate(1_000, (text) =>
  generate(290, (at) => Math.floor(scatter(text * 290 + at) * 100_000)),
);
const EMBEDDINGS = {
  small: embeddings({ input: TEXTS.slice(0, 1), vectors: 1, calls: 200 }),
  floats: embeddings({ input: TEXTS, vectors: TEXTS.length, calls: 3 }),
  gzip: embeddings({ input: TEXTS, vectors: TEXTS.length, calls: 3, acceptsGzip: true }),
  // One vector, so that only the request is large.
  token_ids: embeddings({ input: TOKEN_IDS, vectors: 1, calls: 3 }),
};
const RESULTS = { small: searches(250, 'short'), text: searches(8, 'text'), rows: searches(8, 'rows') };
/** Flyball never sees the result of a tool that runs in the agent, so the large input has 12 KB of arguments. A gRPC message may have 16 KiB. */
const ARGUMENTS = { small: RESULTS.small, large: searches(100, 'short', 12_000) };

const PLAIN = ['plain', modelCalls(startSidecar)] as const;
const TLS = ['tls', modelCalls(startWithTls)] as const;
const GATEWAY = ['gateway', modelCalls(startGateway)] as const;
const BEDROCK = ['bedrock', modelCalls(startSidecar, QUESTIONS.converse)] as const;
const MCP_HTTP = ['mcp_http', { start: startForTools, loads: { ...RESULTS, ...ARGUMENTS } }] as const;

pinLoad();
await using rig = await startRig();
const row = toRow.bind(undefined, rig);
await runRows([
  row(...PLAIN, ['bare', modelCalls(startBare)]),
  row(...TLS, PLAIN),
  row('capture', modelCalls(startCapturing), TLS),
  row('corporate_proxy', modelCalls(startBehindProxy), TLS),
  row('tracing', modelCalls(startTracing), PLAIN),
  row('gzip_request', modelCalls(compressed('gzip')), PLAIN),
  row('zstd_request', modelCalls(compressed('zstd')), PLAIN),
  // Under a budget, streams are requested uncompressed.
  row('gzip_response', { start: acceptingGzip, loads: { small: questions(QUESTIONS.messages) } }, PLAIN),
  row('images', { start: startSidecar, loads: IMAGES }, ['bare', { start: startBare, loads: IMAGES }]),
  row('control_plane', modelCalls(startUnderControl), PLAIN),
  row(
    'join',
    modelCalls(async () => startJoined(rig, await startSidecar(rig))),
    PLAIN,
  ),
  row(...GATEWAY, PLAIN),
  row(
    'joined_gateway',
    modelCalls(async () => startJoined(rig, await startGateway(rig))),
    GATEWAY,
  ),
  row('replicas', modelCalls(startForwarding), GATEWAY),
  row('gemini', modelCalls(startSidecar, QUESTIONS.gemini), PLAIN),
  row(...BEDROCK, PLAIN),
  row('signed', modelCalls(startSigning, QUESTIONS.converse), BEDROCK),
  row('http2', modelCalls(overHttp2, QUESTIONS.converse), BEDROCK),
  row('websocket', { start: connecting(overWebSocket), loads: STREAMS }, [
    'http',
    { start: startSidecar, loads: STREAMS },
  ]),
  row('embeddings', { start: startSidecar, loads: EMBEDDINGS }, [
    'bare',
    { start: startBare, loads: EMBEDDINGS },
  ]),
  row('mcp_http', { start: startForTools, loads: RESULTS }, ['bare', { start: startBare, loads: RESULTS }]),
  row('mcp_stdio', { start: startMcpOnStdio, loads: RESULTS }, MCP_HTTP),
  row('grpc', { start: startWithGrpc, loads: ARGUMENTS }, MCP_HTTP),
  row('limited_typescript', { start: () => startLimited(rig, 'typescript'), loads: ARGUMENTS }, MCP_HTTP),
  row('limited_python', { start: () => startLimited(rig, 'python'), loads: ARGUMENTS }, MCP_HTTP),
]);
