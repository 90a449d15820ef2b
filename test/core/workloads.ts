// Calls of typical agents, drawn from a seed: what they cost, and how long they take.

/** The token counts and timing of one call. */
export type DrawnCall = {
  readonly inputTokens: number;
  readonly outputTokens: number;
  /** Whether all output is hidden until the call ends. */
  readonly isHidden: boolean;
  readonly firstTokenMs: number;
  readonly tokensPerMs: number;
};

/**
 * An agent's `max_tokens`, which it never reaches, and a generator for its next call. A stream keeps the conversation's
 * history.
 */
type Agent = { readonly cap: number; draw(random: () => number, stream: Stream): Tokens };
type Tokens = { readonly input: number; readonly output: number; readonly isHidden?: boolean };
export type Stream = { turnsLeft: number; context: number };

const FIRST_TOKEN_MS = 800;
const TOKENS_PER_S = 70;

/** A seeded generator of numbers in [0, 1) (mulberry32). */
export function randomFrom(seed: number): () => number {
  let state = Math.imul(seed, 2_654_435_761);
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

function logNormal(random: () => number, median: number, sigma: number): number {
  const normal = Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random());
  return median * Math.exp(sigma * normal);
}

/**
 * Quantiles of the Azure LLM inference traces of 2023 (Patel et al., ISCA 2024; CC-BY 4.0), at these probabilities.
 * Between them values are drawn on a log scale.
 */
const SHARES = [0, 0.1, 0.5, 0.9, 0.95, 0.99, 0.999, 1];
const CHAT = {
  input: [10, 207, 1_020, 2_735, 4_083, 4_142, 6_212, 14_050],
  output: [7, 54, 129, 424, 451, 601, 954, 1_000],
};
const CODE = {
  input: [10, 147, 1_469, 5_194, 7_315, 7_436, 7_437, 7_437],
  output: [2, 7, 13, 55, 90, 252, 831, 1_899],
};

function fromQuantiles(random: () => number, values: readonly number[]): number {
  const share = random();
  const at = SHARES.findLastIndex((each) => each <= share);
  const [from = 0, to = 0] = SHARES.slice(at);
  const [low = 0, high = 0] = values.slice(at);
  return low * (high / low) ** ((share - from) / (to - from));
}

const published = (table: typeof CHAT) => (random: () => number) => ({
  input: fromQuantiles(random, table.input),
  output: fromQuantiles(random, table.output),
});

/**
 * A coding agent reads its whole history from the cache at a tenth of the price, adds a tool's result, and sometimes
 * starts over.
 */
function growing(random: () => number, stream: Stream): Tokens {
  if (stream.turnsLeft === 0)
    Object.assign(stream, { turnsLeft: 5 + Math.floor(35 * random()), context: 15_000 });
  const added = Math.min(20_000, logNormal(random, 600, 1.2));
  const output = random() < 0.03 ? logNormal(random, 3_000, 0.5) : logNormal(random, 180, 1);
  const input = stream.context * 0.1 + added * 1.25;
  stream.context += added + output;
  stream.turnsLeft -= 1;
  return { input, output };
}

/** Mostly short chats, with occasional essays and occasional long reasoning before the first token. */
function essays(random: () => number): Tokens {
  const kind = random();
  const { input, output } = published(CHAT)(random);
  if (kind < 0.8) return { input, output };
  if (kind < 0.95) return { input, output: logNormal(random, 2_000, 0.5) };
  return { input, output: logNormal(random, 15_000, 0.6), isHidden: true };
}

const AGENTS = {
  code: { cap: 16_000, draw: published(CODE) },
  chat: { cap: 4_096, draw: published(CHAT) },
  agent: { cap: 32_000, draw: growing },
  thinking: {
    cap: 64_000,
    draw: (random) => ({ ...published(CHAT)(random), output: logNormal(random, 3_000, 1), isHidden: true }),
  },
  essays: { cap: 64_000, draw: essays },
} satisfies Record<string, Agent>;
export type AgentName = keyof typeof AGENTS;

/** The agents of each workload, assigned to streams round-robin. */
export const WORKLOADS = {
  code: ['code'],
  chat: ['chat'],
  agent: ['agent'],
  thinking: ['thinking'],
  essays: ['essays'],
  mixed: ['chat', 'agent', 'thinking'],
} satisfies Record<string, readonly AgentName[]>;
export type Workload = keyof typeof WORKLOADS;

export function capOf(agent: AgentName): number {
  return AGENTS[agent].cap;
}

export function drawCall(agent: AgentName, random: () => number, stream: Stream): DrawnCall {
  const { cap, draw }: Agent = AGENTS[agent];
  const { input, output, isHidden = false } = draw(random, stream);
  return {
    inputTokens: Math.ceil(input),
    outputTokens: Math.max(1, Math.min(cap, Math.round(output))),
    isHidden,
    firstTokenMs: FIRST_TOKEN_MS,
    tokensPerMs: logNormal(random, TOKENS_PER_S, 0.3) / 1_000,
  };
}
