// Components for in-app links and the names they display.

import type { ComponentChildren } from 'preact';
import { type Address, go, toHref } from '../data/address.ts';

type LinkProps = {
  readonly to: Partial<Address>;
  readonly class?: string;
  readonly isCurrent?: boolean;
  readonly onFollow?: () => void;
  readonly children: ComponentChildren;
};

/** A link that navigates without reloading the page. It can still be opened in a new tab. */
export function Link({ to, class: names = 'link', isCurrent, onFollow, children }: LinkProps) {
  const follow = (event: MouseEvent): void => {
    if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    go(to);
    onFollow?.();
  };
  return (
    <a href={toHref(to)} class={names} aria-current={isCurrent ? 'page' : undefined} onClick={follow}>
      {children}
    </a>
  );
}

/**
 * Shows a client-supplied name in full, because names may differ in any part. The name is isolated so that it cannot
 * change the direction of the surrounding text.
 */
export function Name({ text }: { readonly text: string }) {
  return <bdi class="name">{text}</bdi>;
}

export type AgentRef = { readonly name: string; readonly namespace: string };

/** A link that opens the agent's panel. */
export function AgentLink({ agent }: { readonly agent: AgentRef }) {
  return (
    <Link to={{ agent: agent.name, agentNamespace: agent.namespace }}>
      <Name text={agent.name} />
    </Link>
  );
}
