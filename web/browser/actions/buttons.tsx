// Action buttons. Each is labelled with its action; the screen reader label also includes the target.

import type { Blocked, LimitRow } from '../../../core/page/page-api.ts';
import type { AgentRef } from '../parts/link.tsx';
import { counted, exactAmount } from '../words/amounts.ts';
import { dialog, type OpenDialog, type SimpleAction, start } from './action.ts';

/**
 * Describes who is blocked, as an agent name or a number of agents. For a stop that matches no agent, describes the
 * stop's target.
 */
export function whoIsBlocked({ agents, count, target }: Blocked): string {
  return (count > 1 ? undefined : (agents[0]?.name ?? target)) ?? counted(count, 'agent');
}

/** The buttons that unblock these agents, limited to the actions that the viewer may perform. */
export function BlockedButtons({ blocked }: { readonly blocked: Blocked }) {
  const { state, asks, limit, mayAct } = blocked;
  const [who, id] = [whoIsBlocked(blocked), encodeURIComponent(blocked.id)];
  if (!mayAct) return null;
  if (state === 'denied' || state === 'partly') return limit && <MoreButton who={who} limit={limit} />;
  if (state === 'stopped')
    return (
      <ActionButton
        act={{ title: `Resume ${who}`, verb: 'Resume', change: { method: 'DELETE', path: `stops/${id}` } }}
      />
    );
  const verdictRequest = (allow: boolean) =>
    ({ method: 'POST', path: `answers/${id}`, body: { allow } }) as const;
  const verb = asks === null ? 'Allow' : `Allow ${exactAmount(asks.unit, asks.amount)}`;
  const title = `${verb} ${asks === null ? 'the tool call of' : 'more for'} ${who}`;
  return (
    <>
      <ActionButton
        act={{ title: `Deny ${who}`, verb: 'Deny', change: verdictRequest(false), request: blocked }}
      />
      <ActionButton
        act={{ title, verb, change: verdictRequest(true), request: blocked }}
        class="button main"
      />
    </>
  );
}

/** The buttons that approve a tool call and remember that. Each names the later calls that it allows. */
export function RememberButtons({ blocked }: { readonly blocked: Blocked }) {
  const { id, scopes = [], mayAct } = blocked;
  if (!mayAct || scopes.length === 0) return null;
  const path = `answers/${encodeURIComponent(id)}`;
  return (
    <div class="buttons remember">
      {scopes.map(({ scope, allows }) => (
        <ActionButton
          key={scope}
          text={`Allow ${allows}`}
          act={{
            title: `Allow ${allows}`,
            verb: 'Allow',
            change: { method: 'POST', path, body: { allow: true, remember: scope } },
            request: blocked,
          }}
        />
      ))}
    </div>
  );
}

export function MoreButton({ who, limit }: { readonly who: string; readonly limit: LimitRow }) {
  return (
    <DialogButton text="Allow more…" label={`Allow more… for ${who}`} opens={{ kind: 'more', who, limit }} />
  );
}

export function StopButton({ agent }: { readonly agent: AgentRef }) {
  return <DialogButton text="Stop…" label={`Stop… ${agent.name}`} opens={{ kind: 'stop', agent }} />;
}

type UndoProps = { readonly undo: string; readonly verb?: string; readonly what?: string };

/** `undo` is the server's token, and `what` describes the action that it reverts. */
export function UndoButton({ undo, verb = 'Undo', what }: UndoProps) {
  const change = { method: 'POST', path: 'undo', body: { undo } } as const;
  return (
    <ActionButton act={{ title: what ? `${verb}: ${what}` : verb, verb, change, undo }} class="link shown" />
  );
}

function ActionButton({
  act: action,
  text = action.verb,
  class: names = 'button',
}: {
  readonly act: SimpleAction;
  readonly text?: string;
  readonly class?: string;
}) {
  // Ignore the second click of a double click: another agent's row may have moved under the pointer.
  const click = ({ detail }: MouseEvent): void => void (detail <= 1 && start(action));
  return (
    <button type="button" class={names} aria-label={action.title} onClick={click}>
      {text}
    </button>
  );
}

function DialogButton(props: { readonly text: string; readonly label: string; readonly opens: OpenDialog }) {
  const open = (): void => {
    dialog.value = props.opens;
  };
  return (
    <button type="button" class="button" aria-label={props.label} onClick={open}>
      {props.text}
    </button>
  );
}
