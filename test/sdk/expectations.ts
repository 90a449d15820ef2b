// The expected behaviour of each SDK in each situation, with default settings: two retries (none in Google's SDKs),
// using the backoff in play.ts unless the response announces a wait. Applies to both plain and streamed calls.

import type { Cell, Course } from './play.ts';
import type { Dialect, Family, Sdk, SdkName } from './sdks.ts';
import type { SituationName } from './situations.ts';

/** Excludes Google's SDKs, which never retry. */
type Repeating<Kind> = Exclude<Kind, 'google' | 'gemini'>;

type Expectation = {
  /** One expected sequence for all SDKs, or one for each group that differs. */
  readonly course:
    | Course
    | { readonly byDialect: Readonly<Record<Repeating<Dialect>, Course>> }
    | { readonly byFamily: Readonly<Record<Repeating<Family>, Course>> };
  /** Calls that reach the provider. */
  readonly reached: number;
};

/** Anthropic's API has no 503, so a "try again soon" denial uses 529 there. */
const UNAVAILABLE = {
  byDialect: { openai: [503, 'as announced', 200], anthropic: [529, 'as announced', 200] },
} as const;

/** Vercel's SDK retries every 429. It ignores `x-should-retry`, and waits of 60 s or more. */
const MUST_STOP = {
  deferred: {
    byFamily: { official: [429], vercel: [429, 'own pace, too early', 429, 'own pace, too early', 429] },
  },
  exhausted: { byFamily: { official: [429], vercel: [429, 'own pace', 429, 'own pace', 429] } },
} as const;

const EXPECTATIONS: Readonly<Record<SituationName, Expectation>> = {
  throttled: { course: [429, 'as announced', 200], reached: 1 },
  'throttled on': { course: [429, 'as announced', 429, 'as announced', 429], reached: 0 },
  deferred: { course: MUST_STOP.deferred, reached: 0 },
  exhausted: { course: MUST_STOP.exhausted, reached: 0 },
  'too large': { course: [413], reached: 0 },
  'body too large': { course: [413], reached: 0 },
  forbidden: { course: [403], reached: 0 },
  'invalid field': { course: [400], reached: 0 },
  'unknown route': { course: [400], reached: 0 },
  'identity repeated': { course: [401], reached: 0 },
  'upstream dead': { course: [502, 'own pace', 502, 'own pace', 502], reached: 0 },
  // The SDKs retry any 5xx, as they would without Flyball. `executed` is null, so we do not forbid the retry.
  'upstream silent': { course: [504, 'own pace', 504, 'own pace', 504], reached: 3 },
  restart: { course: UNAVAILABLE, reached: 1 },
  'no policies': { course: UNAVAILABLE, reached: 1 },
  held: { course: [200], reached: 1 },
};

/** The error classes of the official SDKs, keyed by status, and by SDK where they differ. */
const ERROR_CLASSES: Readonly<Record<number, string | Readonly<Partial<Record<SdkName, string>>>>> = {
  400: 'BadRequestError',
  401: 'AuthenticationError',
  403: 'PermissionDeniedError',
  // OpenAI's SDKs have no class for 413 and raise the base status error.
  413: {
    'openai-node': 'APIError',
    'openai-node-6': 'APIError',
    'openai-node-6.25': 'APIError',
    'openai-python': 'APIStatusError',
    'anthropic-node': 'ContentTooLargeError',
    'anthropic-python': 'ContentTooLargeError',
  },
  429: 'RateLimitError',
  502: 'InternalServerError',
  // Anthropic's SDKs have a subclass of InternalServerError for 504.
  504: {
    'openai-node': 'InternalServerError',
    'openai-node-6': 'InternalServerError',
    'openai-node-6.25': 'InternalServerError',
    'openai-python': 'InternalServerError',
    'anthropic-node': 'GatewayTimeoutError',
    'anthropic-python': 'GatewayTimeoutError',
  },
};

/** The expected matrix cell for an SDK. */
export function expectedCell(sdk: Sdk, situation: SituationName): Cell {
  const { course: courses, reached } = EXPECTATIONS[situation];
  if (sdk.family === 'google') return onceOnly(sdk.name, courses);
  const course = courseOf(sdk, courses);
  return { course, ends: course.at(-1) === 200 ? 'served' : errorOf(sdk, course), reached };
}

/** The cell for a call that is not retried. It reaches the provider if the provider responds or times out. */
function onceOnly(sdk: SdkName, courses: Expectation['course']): Cell {
  const [status = 0] = courseOf({ dialect: 'openai', family: 'official' }, courses);
  const error = Number(status) >= 500 ? 'ServerError' : 'ClientError';
  return {
    course: [status],
    ends: status === 200 ? 'served' : sdk === 'google-node' ? 'ApiError' : error,
    reached: status === 200 || status === 504 ? 1 : 0,
  };
}

function courseOf(
  { dialect, family }: Pick<Sdk, 'dialect' | 'family'>,
  course: Expectation['course'],
): Course {
  if ('byDialect' in course) return course.byDialect[dialect === 'anthropic' ? dialect : 'openai'];
  return 'byFamily' in course ? course.byFamily[family === 'vercel' ? family : 'official'] : course;
}

/** The error class after the last response. */
function errorOf(sdk: Sdk, course: Course): string {
  // Vercel's SDK has one class for all statuses, and wraps it in another after a retry.
  if (sdk.family === 'vercel') return course.length === 1 ? 'APICallError' : 'RetryError';
  const last = Number(course.at(-1));
  const error = ERROR_CLASSES[last];
  const own = typeof error === 'string' ? error : error?.[sdk.name];
  if (own === undefined) throw new Error(`no error class is expected for ${last}`);
  return own;
}
