// Serves the web UI of a standalone sidecar. This file is loaded only if the web UI is served.

import { withoutGeneratedUser } from '../../../core/approvals/approval.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import type { HistoryReader } from '../../../core/history/usage-history.ts';
import type { AgentActivity } from '../../../core/page/agent-activity.ts';
import {
  CALLER_COLUMNS,
  PAST_CALLERS_MS,
  toEndedAgents,
  withEnded,
} from '../../../core/page/ended-agents.ts';
import { toToolRuleRows } from '../../../core/page/tool-rules.ts';
import { isSameTarget } from '../../../core/stops/stop-action.ts';
import { toPlanRows } from '../../../core/subscriptions/plan-rows.ts';
import type { SidecarAdmin } from '../../../lib/admin/admin.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { Accounts } from '../../../lib/runtime/sockets/local-peer.ts';
import { LimitSampler } from '../../../web/server/limit-sampler.ts';
import { createPageServer, type PageServer } from '../../../web/server/page-server.ts';
import type { PageSource } from '../../../web/server/page-source.ts';
import type { Governor } from '../../call/governor.ts';
import type { HostProgram } from '../../call/host-program.ts';
import { createLoopbackAccess } from '../../identity/loopback-access.ts';
import type { State } from '../../state/open-state.ts';
import { type GuardedStop, PageStops } from '../../steps/stops/page-stops.ts';
import type { StopSources } from '../../steps/stops/stop-sources.ts';
import type { PlanWatch } from '../../steps/subscriptions/plan-watch.ts';
import { toPoliciesColumn } from '../records/call-history.ts';
import { isRun, withOwnAgent, withOwnRun, withScopes } from './own-standing.ts';
import { withSavedPlans } from './plans-view.ts';
import type { PolicyEdits } from './policy-edits.ts';

/** `port` is 0 for any free port. `person` is the name under which actions are recorded. */
export type OwnPageOptions = {
  readonly port: number;
  readonly person: string;
  /** Lists the stops of the user's other processes. */
  readonly listOtherStops?: () => Promise<readonly GuardedStop[]>;
};

export type OwnPageParts = {
  readonly parts: Pick<HostProgram, 'log' | 'confirmation' | 'workload'> & {
    readonly policyPaths?: readonly string[] | undefined;
  };
  /** Who may use the web UI, besides the owner. */
  readonly accounts: Accounts;
  readonly clock: Clock;
  readonly governor: Governor;
  readonly stops: StopSources;
  readonly admin: SidecarAdmin;
  readonly edits: PolicyEdits;
  readonly history: HistoryReader;
  readonly plans: Pick<PlanWatch, 'views'>;
  /** The state folder with the plan readings of other processes, if there is one. */
  readonly state: Pick<State, 'folder'>;
  activity(): readonly AgentActivity[];
};

/**
 * Serves the web UI on loopback.
 * @throws Problem (UNAVAILABLE) if the address is in use.
 */
export async function serveOwnPage(
  { port, person, listOtherStops }: OwnPageOptions,
  page: OwnPageParts,
): Promise<PageServer> {
  const { clock, parts } = page;
  const access = createLoopbackAccess(parts.confirmation ?? { kind: 'unseen' }, person, page.accounts);
  const limits = new LimitSampler(page.governor.views, clock);
  const source = toSource(page, limits, new PageStops(page.stops, listOtherStops));
  const server = await createPageServer({ host: '127.0.0.1', port, source, access, clock, log: parts.log });
  limits.start();
  return {
    port: server.port,
    close: (graceMs) => {
      limits.stop();
      return server.close(graceMs);
    },
  };
}

/** A service also governs the agents that called it before it restarted, although they have not called again yet. */
function createAgentReader(page: OwnPageParts): () => Promise<AgentActivity[]> {
  const { workload, policyPaths } = page.parts;
  const toMs = page.clock.wallMs() + HOUR_MS;
  const where = { policies: [toPoliciesColumn(policyPaths)] };
  const query = { fromMs: toMs - PAST_CALLERS_MS, toMs, by: CALLER_COLUMNS, where };
  let earlier: AgentActivity[] | undefined = isRun(workload) ? [] : undefined;
  return async () => {
    earlier ??= toEndedAgents(await page.history.query(query), () => undefined);
    return withScopes(
      withEnded(withOwnAgent(page.activity(), workload, page.governor), earlier),
      page.governor,
    );
  };
}

function toSource(page: OwnPageParts, limits: LimitSampler, stops: PageStops): PageSource {
  const { governor, admin, history } = page;
  const { workload } = page.parts;
  const readAgents = createAgentReader(page);
  const orProblem = <T>(work: Promise<T>): Promise<T> =>
    work.catch((error: NodeJS.ErrnoException) => {
      const cause = `Failed to access the state folder (${error.code}): check its permissions and the disk.`;
      throw error instanceof Problem ? error : new Problem('UNAVAILABLE', cause, error);
    });
  const readActions = async () => ({
    stops: await admin.stopHistory(),
    policies: page.edits.all,
    answers: await admin.approvalHistory(),
    budgets: await admin.budgetHistory(),
  });
  return {
    ...admin,
    history,
    state: async () => {
      // The history includes agents from all of this user's runs, so the web UI also shows the stops for those agents.
      const ofUser = await stops.list(page.clock.wallMs());
      const active = governor.active.stops;
      const ofOthers = ofUser.filter(({ target }) => !active.some((own) => isSameTarget(own.target, target)));
      governor.persistence.refresh();
      const { limits: views, omittedKeys } = limits.read();
      return {
        limits: withOwnRun(views, workload),
        omittedKeys,
        revision: governor.active.policies.revision,
        policies: [{ namespace: undefined, customParts: governor.active.policies.custom?.parts ?? [] }],
        pod: workload.pod,
        sidecars: { connected: 1, silent: 0, behind: 0 },
        stops: [...active, ...ofOthers],
        agents: await readAgents(),
        toolRules: governor.active.policies.tools.flatMap(toToolRuleRows),
        plans: withSavedPlans(toPlanRows(page.plans.views()), page.state.folder, page.clock.wallMs()),
        approvals: (await admin.approvals())
          .filter(({ state }) => state === 'open')
          .map(withoutGeneratedUser),
      };
    },
    approvals: async () => (await admin.approvals()).map(withoutGeneratedUser),
    actions: () => orProblem(readActions()),
    stop: (action) => orProblem(stops.act(action)),
  };
}
