// `make sim-adaptive`: the figures of adaptive limits, each the worst of several seeds. Exits with 1 if one is worse than
// docs/explanation/performance.md#simulations says. That page is about the ten default seeds, so more may break a promise.

import { readSeeds } from '../seeds.ts';
import { runClasses } from './classes.ts';
import {
  DROPS,
  FLAPS,
  FROM_MS,
  figuresOf,
  RATE,
  runHalvedProvider,
  runServers,
  specOf,
  type Trial,
} from './scenarios.ts';
import type { ServerOptions } from './targets.ts';

const seeds = readSeeds(10);

type Server = Partial<ServerOptions> & Pick<ServerOptions, 'workers'>;
type Scenario = readonly [Omit<Trial, 'seed'>, ...Server[]];

const DROPPING = {
  'without adaptive': [{ spec: `{limits: [{name: calls, ${RATE}}]}` }, DROPS],
  'learned latency': [{}, DROPS],
  'objective 400ms': [{ spec: specOf(RATE, 'latency: {objective: 400ms}') }, DROPS],
  'max: 50': [{ spec: specOf('unit: Concurrency, max: 50') }, DROPS],
  'answers 503': [{}, { ...DROPS, longestQueue: 4 }],
  'two at once': [{ spec: specOf(`${RATE}, per: [upstream]`) }, DROPS, DROPS],
  flapping: [{}, FLAPS],
  '4 sidecars': [{ sidecars: 4 }, DROPS],
  '20 sidecars': [{ sidecars: 20, spec: specOf(RATE, 'latency: {objective: 400ms}') }, DROPS],
} satisfies Record<string, Scenario>;

const HEALTHY = {
  'always 5 s, scattered widely': { workers: () => 1e4, workMs: () => 5_000, sigma: 1 },
  'three times slower, at any load': { workers: () => 1e4, workMs: (nowMs) => (nowMs < FROM_MS ? 200 : 600) },
  '2 % fail': { workers: () => 1e4, failing: 0.02 },
} satisfies Record<string, Partial<ServerOptions>>;

/** Measures and prints each row, and returns the figures by the row's name. */
function table<Name extends string, Row, Figures extends Record<string, number>>(
  rows: Record<Name, Row>,
  toFigures: (row: Row) => Figures,
): Record<Name, Figures> {
  const figures = mapValues(rows, toFigures);
  console.table(
    mapValues(figures, (row) => mapValues<string, number, number>(row, (value) => Number(value.toFixed(1)))),
  );
  return figures;
}

function mapValues<Key extends string, From, To>(
  record: Record<Key, From>,
  map: (value: From) => To,
): Record<Key, To> {
  const entries = Object.entries<From>(record).map(([key, value]) => [key, map(value)]);
  return Object.fromEntries(entries) as Record<Key, To>; // The keys are unchanged.
}

const dropping = table(DROPPING, ([trial, ...servers]: Scenario) => {
  const all = seeds.flatMap((seed) =>
    runServers({ ...trial, seed }, servers).targets.map((target, at) =>
      figuresOf(target, servers[at] ?? DROPS),
    ),
  );
  return {
    'served %': Math.min(...all.map(({ servedPercent }) => servedPercent)),
    'worst 5 s %': Math.min(...all.map(({ leastPercent }) => leastPercent)),
    'slow s': Math.max(...all.map(({ slowS }) => slowS)),
    'slow s, median': all.map(({ slowS }) => slowS).toSorted((a, b) => a - b)[all.length >> 1] ?? 0,
    'back s': Math.max(...all.map(({ backS }) => backS)),
    failed: Math.max(...all.map(({ failed }) => failed)),
  };
});

/** The priorities of a sidecar with 25 calls a second, and of one with 65. */
const CLASSES = {
  'Critical, Background': ['Critical', 'Background'],
  'Critical, Normal': ['Critical', 'Normal'],
  'Normal, Background': ['Normal', 'Background'],
  'Normal, Normal': ['Normal', 'Normal'],
  'Critical, Critical': ['Critical', 'Critical'],
  'Background, Background': ['Background', 'Background'],
} as const;

const classes = table(CLASSES, ([first, second]) => {
  const all = seeds.map((seed) =>
    runClasses(seed, [
      [first, 25],
      [second, 65],
    ]),
  );
  return {
    'first gets %': Math.min(...all.map(({ got }) => got[0] ?? 0)),
    'second gets %': Math.min(...all.map(({ got }) => got[1] ?? 0)),
    'served %': Math.min(...all.map(({ servedPercent }) => servedPercent)),
    'slow s': Math.max(...all.map(({ slowS }) => slowS)),
    'slow s, median': all.map(({ slowS }) => slowS).toSorted((a, b) => a - b)[all.length >> 1] ?? 0,
    'back s': Math.max(...all.map(({ backS }) => backS)),
  };
});

const healthy = table(HEALTHY, (server: Partial<ServerOptions>) => {
  const all = seeds.map((seed) => runServers({ seed }, [server]));
  return { 'denied %': Math.max(...all.map(({ denied, wanted }) => (100 * denied) / wanted)) };
});

const PROVIDERS = {
  'rate headers': { reportsLimits: true },
  'rate headers, 10 sidecars': { reportsLimits: true, sidecars: 10 },
  'Retry-After alone': { reportsLimits: false },
};

const providers = table(PROVIDERS, (trial) => {
  const all = seeds.map((seed) => {
    const [own, plain] = [true, false].map((isGoverned) => runHalvedProvider({ ...trial, seed, isGoverned }));
    return {
      own: own?.got429 ?? 0,
      plain: plain?.got429 ?? 0,
      served: (own?.served ?? 0) / (plain?.served ?? 1),
    };
  });
  return {
    '429s without': Math.min(...all.map(({ plain }) => plain)),
    '429s with': Math.max(...all.map(({ own }) => own)),
    'served %': 100 * Math.min(...all.map(({ served }) => served)),
  };
});

const { 'without adaptive': fixed, ...adaptive } = dropping;
const single = [adaptive['learned latency'], adaptive['objective 400ms'], adaptive['max: 50']];
const fleet = adaptive['20 sidecars'];
const reporting = [providers['rate headers'], providers['rate headers, 10 sidecars']];
const unequal = [classes['Critical, Background'], classes['Critical, Normal'], classes['Normal, Background']];

const promises = {
  'a fixed limit leaves the database slow for the whole 120 s': fixed['slow s'] >= 120,
  'one sidecar leaves it slow for at most 5 s': single.every((row) => row['slow s'] <= 5),
  'one sidecar uses 95 % of its capacity': single.every((row) => row['served %'] >= 95),
  '20 sidecars leave it slow for at most 23 s': fleet['slow s'] <= 23,
  '20 sidecars use 83 % of its capacity': fleet['served %'] >= 83,
  'no adaptive limit leaves it slow for longer than 23 s': [
    ...Object.values(adaptive),
    ...Object.values(classes),
  ].every((row) => row['slow s'] <= 23),
  'demand is met again within 20 s': [...Object.values(adaptive), ...Object.values(classes)].every(
    (row) => row['back s'] <= 20,
  ),
  'at most 312 calls fail if it responds with 503': adaptive['answers 503'].failed <= 312,
  'the higher priority keeps twice as large a part of its calls': unequal.every(
    (row) => row['first gets %'] >= 2 * row['second gets %'],
  ),
  'the lower priority keeps a tenth of its calls': unequal.every((row) => row['second gets %'] >= 10),
  'a healthy service loses no call': [healthy['always 5 s, scattered widely'], healthy['2 % fail']].every(
    (row) => row['denied %'] === 0,
  ),
  'a service that is slower at any load loses at most 4 % of its calls':
    healthy['three times slower, at any load']['denied %'] <= 4,
  'agents get no 429 if the provider reports its limit': reporting.every((row) => row['429s with'] === 0),
  'agents get 90 % fewer 429s with Retry-After alone': Object.values(providers).every(
    (row) => 10 * row['429s with'] <= row['429s without'],
  ),
  "97 % of the provider's limit is used": Object.values(providers).every((row) => row['served %'] >= 97),
};

for (const [promise, isKept] of Object.entries(promises))
  console.log(`${isKept ? 'ok    ' : 'FAILED'}  ${promise}`);
if (Object.values(promises).includes(false)) process.exitCode = 1;
