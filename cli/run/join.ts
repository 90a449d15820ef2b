// `flyball run --join URL`: uses the sidecar of a running `flyball serve`. That sidecar receives the command's prompts
// and API keys, so it must meet three conditions:
// - It is behind a relay, or on this machine under a trusted account.
// - It is a Flyball sidecar.
// - It forwards to the same upstreams that the command would otherwise call.

import { setTimeout as pause } from 'node:timers/promises';
import { isMap } from '../../core/common/plain-value.ts';
import { CACHE_AMOUNTS } from '../../core/history/hour-sum.ts';
import { describeTooOld, isJoinable } from '../../lib/admin/join-protocol.ts';
import { getView, isForeign, OTHER_ACCOUNT, type ViewResponse } from '../../lib/admin/view-client.ts';
import { agentUrl, type ProviderAddress, standardProviders } from '../../lib/agent-env/base-urls.ts';
import { digestUpstreamUrl, showUpstreamUrl } from '../../lib/agent-env/upstream-url.ts';
import { isLoopback } from '../../lib/runtime/loopback.ts';
import type { Accounts } from '../../lib/runtime/sockets/local-peer.ts';
import type { UsageRow } from '../../sidecar/observe/records/usage-totals.ts';
import type { AboutView, UsageView } from '../../sidecar/observe/views/own-views.ts';
import { isSidecarAt } from '../../sidecar/upstream/forwarding-loop.ts';
import { serverAccountProblem } from '../command/accounts.ts';
import { joinedProviders, ownUpstreams } from '../local-sidecar/environment.ts';
import type { RunUsage } from '../local-sidecar/output/summary.ts';

/**
 * The maximum number of polls while waiting for the command's open calls to be settled. The polls take 2 s in total, or
 * longer if the sidecar is slow.
 */
const MAX_POLLS = 100;
const POLL_MS = 20;

const USAGE_PATH = '/v1/usage';

/** A sidecar that this process joined under one agent name. */
export type JoinedSidecar = {
  /** The providers whose upstream is the same for the sidecar and for the command. */
  readonly providers: readonly ProviderAddress[];
  readonly about: AboutView;
  /** One warning line for each provider that the command uses but the sidecar does not govern. */
  readonly warnings: string;
  /**
   * Resolves to the agent's usage since it joined, or to undefined if the sidecar is unavailable. The usage includes
   * other processes with the same agent name, but the plans are those of `run`.
   */
  usage(run: string): Promise<RunUsage | undefined>;
  /** Like `usage`, but does not wait for open calls. */
  currentUsage(run: string): Promise<RunUsage | undefined>;
};

export type JoinResult =
  | { readonly kind: 'joined'; readonly joined: JoinedSidecar }
  /** The sidecar cannot be joined. Each problem is a one-sentence message. */
  | { readonly kind: 'rejected'; readonly problems: readonly string[] };

type JoinOptions = {
  readonly env: NodeJS.ProcessEnv;
  readonly version: string;
  readonly needsProxy?: boolean;
  readonly accounts?: Accounts | undefined;
  /** If `base` is a relay, the gateway that it forwards to. */
  readonly server?: URL | undefined;
};

/** Joins the sidecar at `base` as this agent, with the upstreams configured in the environment. */
export async function join(base: URL, agent: string, options: JoinOptions): Promise<JoinResult> {
  const { env: given, server = base } = options;
  // A base URL that `serve` printed already points at this sidecar, so it must not be treated as an upstream.
  const isJoined = (variable: string): boolean =>
    isSidecarAt(URL.parse(given[variable] ?? ''), Number(base.port));
  const env = Object.fromEntries(Object.entries(given).filter(([variable]) => !isJoined(variable)));
  const own = ownUpstreams(env);
  if (own.kind === 'invalid') return rejected(...own.problems);
  const asAgent = new URL(`/@${agent}`, base);
  const shown = await readAbout(base, agent, options);
  if (typeof shown === 'string') return rejected(shown);
  const about = withKnownUrls(shown, own.urls);
  const diverted = (provider: ProviderAddress): string[] =>
    provider.baseUrlVariables.some(isJoined) && !provider.baseUrlVariables.some((variable) => env[variable])
      ? []
      : divertedTo(about.upstreams[provider.name], provider, own.urls.get(provider.name), server);
  const used = joinedProviders(env);
  const problems = standardProviders(used).flatMap(diverted);
  if (problems.length > 0) return rejected(...problems);
  const fetched = await getView(asAgent, USAGE_PATH);
  // A sidecar that lends nothing describes itself to every account, but the run needs its usage too.
  if (isForeign(fetched)) return rejected(`the sidecar at ${server.origin} ${OTHER_ACCOUNT}`);
  const before = toUsage(fetched);
  const isServed = (provider: ProviderAddress): boolean =>
    diverted(provider).length === 0 && about.providers.includes(provider.name);
  const providers = used.filter(isServed);
  const warnings = used
    .filter((provider) => !isServed(provider))
    .map(({ name }) => describeUnserved(name, own.urls.get(name)))
    .join('');
  const asRun = (run: string): URL => new URL(agentUrl(base.origin, agent, run));
  const usage = async (run: string) => usageSince(await readSettledUsage(asRun(run)), before);
  const currentUsage = async (run: string) => usageSince(await readUsage(asRun(run)), before);
  return { kind: 'joined', joined: { providers, about, warnings, usage, currentUsage } };
}

/** Resolves to the sidecar's description of itself, or to the reason why it cannot be joined. */
async function readAbout(
  base: URL,
  agent: string,
  { version, needsProxy, accounts, server = base }: JoinOptions,
): Promise<AboutView | string> {
  const fetched = await getView(new URL(`/@${agent}`, base), '/v1/about');
  if (fetched.kind === 'rejected' && fetched.status === 401) return describeRejectedAgent(server, agent);
  if (isForeign(fetched)) return `the sidecar at ${server.origin} ${OTHER_ACCOUNT}`;
  const about = fetched.kind === 'answered' ? toAbout(fetched.body) : undefined;
  if (about === undefined) {
    const fix = 'start one with flyball serve --policies PATH or as a service, or use https:// for a gateway';
    return `failed to reach a sidecar at ${server.origin}: ${fix}`;
  }
  const tooOld = describeTooOld(about);
  if (tooOld !== undefined) return `the sidecar at ${server.origin} ${tooOld}`;
  if (!isJoinable(about)) {
    const fix = server === base ? 'restart it with this version' : 'install that version';
    return `the sidecar at ${server.origin} runs flyball ${about.flyball}, but this is version ${version}: ${fix}`;
  }
  if (needsProxy && !about.forwardProxy)
    return `the sidecar at ${base.origin} is not a forward proxy: restart it with --forward-proxy`;
  return (await serverAccountProblem(base, accounts)) ?? about;
}

function describeRejectedAgent({ origin, protocol }: URL, agent: string): string {
  const ofToken =
    protocol === 'https:' ? 'if your token names an agent, pass that name as --agent; otherwise ' : '';
  return `the sidecar at ${origin} does not serve the agent ${agent}: ${ofToken}add the agent to the sidecar's --agents`;
}

function describeUnserved(name: string, url: URL | undefined): string {
  const fix = `start flyball serve with --upstream ${name}=${name}+${url && showUpstreamUrl(url.href, 'model')}`;
  return `flyball: warning: calls to ${name} are not governed, because the sidecar uses a different address for this provider: ${fix}\n`;
}

function rejected(...problems: readonly string[]): JoinResult {
  return { kind: 'rejected', problems };
}

/** Recognizes a sidecar by the version in the field `flyball`. */
function toAbout(body: unknown): AboutView | undefined {
  if (!isMap(body) || typeof body.flyball !== 'string' || !isMap(body.upstreams)) return undefined;
  return body as AboutView; // The cast is safe: the other fields are read only if the sidecar has a compatible version.
}

/** Fills in each URL that the sidecar hides, if the command is configured with the same one. */
function withKnownUrls(about: AboutView, own: ReadonlyMap<string, URL>): AboutView {
  const [upstreams, upstreamDigests] = [{ ...about.upstreams }, { ...about.upstreamDigests }];
  for (const [name, { href }] of own) {
    const url = href.replace(/\/+$/, '');
    if (upstreamDigests[name] !== digestUpstreamUrl(url)) continue;
    upstreams[name] = url;
    delete upstreamDigests[name];
  }
  return { ...about, upstreams, upstreamDigests };
}

/** Returns an error if the joined sidecar would send this provider's calls to a different upstream. */
function divertedTo(
  there: string | undefined,
  { name, baseUrlVariables: [variable = ''] }: ProviderAddress,
  url: URL | undefined,
  server: URL,
): string[] {
  const isSame = there === url?.href.replace(/\/+$/, '');
  const here = url && showUpstreamUrl(url.href, 'model');
  if (isSame && url !== undefined && isHere(url) && !isHere(server))
    return [
      `calls to ${name} are configured for ${here} on this machine, but would be sent to ${server.host}: set ${variable} to an address that refers to the same server from both machines`,
    ];
  if (isSame) return [];
  return [
    `calls to ${name} are configured for ${here}, but the sidecar would forward them to ${there}: set ${variable}=${there} to accept this, ` +
      `or start flyball serve with --upstream ${name}=${here}`,
  ];
}

/** Whether the URL refers to this machine. */
export function isHere({ hostname }: URL): boolean {
  return isLoopback(hostname.replace(/^\[|\]$/g, ''));
}

async function readUsage(asAgent: URL): Promise<UsageView | undefined> {
  return toUsage(await getView(asAgent, USAGE_PATH));
}

function toUsage(fetched: ViewResponse): UsageView | undefined {
  // The cast is safe: the sidecar has a compatible version.
  return fetched.kind === 'answered' ? (fetched.body as UsageView) : undefined;
}

async function readSettledUsage(asAgent: URL): Promise<UsageView | undefined> {
  let now = await readUsage(asAgent);
  // Wait for the command's open calls. The sidecar aborts and settles them once it sees their connections close.
  for (let polls = 0; now !== undefined && now.openCalls > 0 && polls < MAX_POLLS; polls++) {
    await pause(POLL_MS);
    now = await readUsage(asAgent);
  }
  return now;
}

function usageSince(now: UsageView | undefined, before: UsageView | undefined): RunUsage | undefined {
  if (now === undefined) return undefined;
  const { usage, plans = [], pod } = now;
  return { usage: before !== undefined && pod === before.pod ? subtract(usage, before.usage) : usage, plans };
}

/** Returns the increase in an optional amount, where undefined means 0. */
function growthOf(now = 0, before = 0): number | undefined {
  return now - before || undefined;
}

/** Subtracts earlier totals from the current ones. */
function subtract(rows: readonly UsageRow[], earlier: readonly UsageRow[]): UsageRow[] {
  return rows.flatMap((row): UsageRow[] => {
    const previous = earlier.find(
      ({ upstream, subject }) => upstream === row.upstream && subject === row.subject,
    );
    if (previous === undefined) return [row];
    const left = {
      ...row,
      admitted: row.admitted - previous.admitted,
      held: row.held - previous.held,
      heldMs: row.heldMs - previous.heldMs,
      refused: row.refused - previous.refused,
      refusals: Object.fromEntries(
        Object.entries(row.refusals).flatMap(([name, count]) => {
          // The cast is safe: both objects have the same key type.
          const more = count - (previous.refusals[name as keyof typeof previous.refusals] ?? 0);
          return more > 0 ? [[name, more]] : [];
        }),
      ),
      upstreamFailures: growthOf(row.upstreamFailures, previous.upstreamFailures),
      wouldRefuse: row.wouldRefuse - previous.wouldRefuse,
      ...(row.lastRefusal?.id === previous.lastRefusal?.id && { lastRefusal: undefined }),
      inputTokens: row.inputTokens - previous.inputTokens,
      outputTokens: row.outputTokens - previous.outputTokens,
      spendMicros: row.spendMicros - previous.spendMicros,
      estimatedCalls: growthOf(row.estimatedCalls, previous.estimatedCalls),
      callsWithoutPlanReading: growthOf(row.callsWithoutPlanReading, previous.callsWithoutPlanReading),
      subscriptionMicros: growthOf(row.subscriptionMicros, previous.subscriptionMicros),
      unpricedCalls: growthOf(row.unpricedCalls, previous.unpricedCalls),
      guessedMicros: growthOf(row.guessedMicros, previous.guessedMicros),
      ...Object.fromEntries(CACHE_AMOUNTS.map((name) => [name, growthOf(row[name], previous[name])])),
    };
    return left.admitted + left.refused + left.inputTokens + left.outputTokens > 0 ? [left] : [];
  });
}
