// The header: navigation, namespace selector, data freshness and current user.

import { toDuration } from '../../../core/common/duration.ts';
import type { Overview } from '../../../core/page/page-api.ts';
import { dialog, message } from '../actions/action.ts';
import { address, go } from '../data/address.ts';
import { browserMs } from '../data/clock.ts';
import type { Polled } from '../data/polled.ts';
import { session, signOut } from '../data/session.ts';
import { Link, Name } from '../parts/link.tsx';
import { ThemeButton } from '../parts/theme-button.tsx';

const VIEWS = [
  ['', 'Overview'],
  ['limits', 'Limits'],
  ['activity', 'Activity'],
] as const;

/** Data is considered stale if it has not been refreshed for this long. */
const OLD_MS = 10_000;

/** The page header. For a user without read access, `polled` is omitted and only the product name is shown. */
export function Header({ polled }: { readonly polled?: Polled<Overview> }) {
  return (
    <header>
      <div class="wrap">
        <span class="brand">Flyball</span>
        {polled && (
          <nav aria-label="Views">
            {VIEWS.map(([view, name]) => (
              <Link key={view} to={{ view }} class="tab" isCurrent={view === address.value.view}>
                {name}
              </Link>
            ))}
          </nav>
        )}
        {polled && <Namespaces names={polled.value?.namespaces ?? []} />}
        {polled?.value && (
          <Freshness
            confirmedMs={polled.confirmedMs}
            isSaved={polled.value.savedNote !== undefined && polled.value.sidecars.connected === 0}
          />
        )}
        {polled && <Viewer may={polled.value?.may} />}
        <ThemeButton />
      </div>
    </header>
  );
}

function Namespaces({ names }: { readonly names: readonly string[] }) {
  const { namespace } = address.value;
  if (names.length < 2 && namespace === '') return null;
  const all = namespace === '' || names.includes(namespace) ? names : [namespace, ...names];
  return (
    <select
      aria-label="Namespace"
      value={namespace}
      onChange={(event) => go({ namespace: event.currentTarget.value })}
    >
      <option value="">All namespaces</option>
      {all.map((name) => (
        <option key={name} value={name}>
          {name}
        </option>
      ))}
    </select>
  );
}

function Freshness({ confirmedMs, isSaved }: { readonly confirmedMs: number; readonly isSaved: boolean }) {
  const ageMs = browserMs.value - confirmedMs;
  if (ageMs < OLD_MS) return <span class="live">{isSaved ? 'Saved' : 'Live'}</span>;
  return <span class="live old">Not updated for {toDuration(ageMs)}</span>;
}

function Viewer({ may }: { readonly may: Overview['may'] | undefined }) {
  const isReadOnly = may !== undefined && !may.answer && !may.stop;
  const { name = null, proof } = session.value ?? {};
  const open = (): void => {
    dialog.value = { kind: 'sign-in' };
  };
  const leave = async (): Promise<void> => {
    const text = await signOut();
    if (text !== '') message.value = { text, undo: null };
  };
  return (
    <div class="viewer">
      {name !== null && proof !== 'code' && <Name text={name} />}
      {isReadOnly && proof !== 'sign-in' && <span class="quiet">Read only</span>}
      {isReadOnly && proof === 'sign-in' && (
        <button type="button" class="link shown" onClick={open}>
          Sign in to act
        </button>
      )}
      {name !== null && proof === 'sign-in' && (
        <button type="button" class="link quiet" onClick={() => void leave()}>
          Sign out
        </button>
      )}
    </div>
  );
}
