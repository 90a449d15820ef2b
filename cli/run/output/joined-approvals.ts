// Shows a joined run its agent's approval requests, which the server announces only in its own log.
//
// There is no prompt for them. A verdict needs the server's code, which stays valid, and a process of the agent could
// read it while the run has the terminal.

import type { Approval } from '../../../core/approvals/approval.ts';
import { parseApprovals } from '../../../core/approvals/parse-approval.ts';
import { mapOf } from '../../../core/common/plain-value.ts';
import { ROUTES } from '../../../lib/admin/admin.ts';
import { getView } from '../../../lib/admin/view-client.ts';
import type { JoinedAddress } from '../../../sidecar/front-ends/join/joined-routes.ts';
import { describeWaiting } from '../../approvals/approval-lines.ts';
import type { Terminal } from '../../command/command.ts';
import { createApprovalBanner } from './approval-banner.ts';

const POLL_MS = 2_000;

/**
 * Polls the joined sidecar until the returned function is called. Returns undefined without banners, and for a team
 * server, which does not list requests to its members.
 */
export function watchJoinedApprovals(
  { url, isGateway }: JoinedAddress,
  agent: string,
  terminal: Terminal,
): (() => void) | undefined {
  if (isGateway || terminal.pin === undefined || !terminal.isErrOnScreen()) return undefined;
  const { err, flash = err } = terminal;
  const showBanner = createApprovalBanner(terminal, {});
  const announced = new Set<string>();
  let isStopped = false;
  const show = (open: readonly Approval[], isBusy: boolean): void => {
    for (const id of announced.difference(new Set(open.map((each) => each.id)))) {
      announced.delete(id);
      flash(`flyball: approval request ${id} is no longer open\n`);
    }
    for (const request of open.filter(({ id }) => !announced.has(id))) {
      announced.add(request.id);
      flash(`flyball: ${describeWaiting(request, {}, 'command')}\n`, 'warn');
    }
    // The server does not report which requests still have a held call. The newest is the most likely.
    showBanner(isBusy ? open.toReversed() : [], false);
  };
  const timer = setTimeout(async () => {
    const open = await readOpen(new URL(url.origin), agent);
    const isBusy = !!open?.length && (await hasOpenCalls(url));
    if (isStopped) return;
    if (open === undefined) showBanner([], false);
    else show(open, isBusy);
    timer.refresh();
  }, POLL_MS).unref();
  return () => {
    isStopped = true;
    clearTimeout(timer);
    showBanner([], false);
  };
}

/** Resolves to undefined if the sidecar does not respond with a list. */
async function readOpen(base: URL, agent: string): Promise<Approval[] | undefined> {
  const fetched = await getView(base, ROUTES.approvals.toPath(undefined));
  if (fetched.kind !== 'answered') return undefined;
  return parseApprovals(fetched.body).filter((each) => each.state === 'open' && each.agent === agent);
}

async function hasOpenCalls(asAgent: URL): Promise<boolean> {
  const fetched = await getView(asAgent, '/v1/usage');
  return fetched.kind === 'answered' && mapOf(fetched.body).openCalls !== 0;
}
