// Collects the stops from this machine and from the control plane, and makes them active in a sidecar.

import { isDeepStrictEqual } from 'node:util';
import type { Stop } from '../../../core/policy/stop-rule.ts';
import { matchesGlob } from '../../../core/policy/value/glob.ts';
import { type Quarantine, toQuarantineAction } from '../../../core/runaways/quarantine.ts';
import { GuardedStops } from '../../../core/stops/guarded-stops.ts';
import {
  activeAt,
  applyAction,
  hasEffect,
  isSameStop,
  isSameTarget,
  type StopAction,
} from '../../../core/stops/stop-action.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { CLOSE_GRACE_MS, type Lifecycle } from '../../../lib/runtime/lifecycle.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { LostFile } from '../../../lib/state-file/manifest.ts';
import type { ActiveRules, StopSource } from '../../call/active-rules.ts';
import type { HostProgram } from '../../call/host-program.ts';
import type { State } from '../../state/open-state.ts';
import { MachineStopFiles } from './machine-stop-files.ts';
import { mergeStops } from './stop-copies.ts';
import { replay } from './stop-file.ts';

type StopParts = Pick<HostProgram, 'workload' | 'log' | 'onEvent' | 'confirmation'> & {
  readonly state: State;
};

/** Sends a quarantine to the control plane, if the control plane is reachable. */
type Control = { quarantine(quarantine: Quarantine): void; toResume(flags: string): string };

/** Maximum number of active quarantines per process. It is bounded because each call is compared with each stop. */
const MAX_QUARANTINES = 64;

/** Denies every call while it is unknown which stops exist. As a stop, it also covers sockets, tunnels and tools. */
const UNKNOWN_STOPS: Stop = {
  target: {},
  untilMs: Number.POSITIVE_INFINITY,
  by: 'Flyball',
  reason: 'the saved stops are lost. An administrator must restore them or run flyball accept-loss',
};

export class StopSources {
  readonly #active: Pick<ActiveRules, 'setStops'>;
  readonly #clock: Clock;
  readonly #parts: StopParts;
  readonly #control: Control | undefined;
  /** The quarantines that this process started, including lifted ones. */
  #quarantines: readonly StopAction[] = [];
  /** The quarantines that neither the stop file nor the control plane has confirmed. */
  #unconfirmed: readonly StopAction[] = [];
  readonly #actions = new Map<StopSource, readonly StopAction[]>();
  readonly #files: MachineStopFiles | undefined;
  #inFile: readonly StopAction[] = [];
  /** Whether the files have been read whole, so that a later loss hides nothing from this process. */
  #areKnown = false;
  #loss: LostFile | undefined;
  /** This machine's stops. Set only if lifting a stop requires the confirmation code. */
  #guarded: GuardedStops | undefined;

  constructor(active: Pick<ActiveRules, 'setStops'>, clock: Clock, parts: StopParts, control?: Control) {
    this.#active = active;
    this.#clock = clock;
    this.#parts = parts;
    this.#control = control;
    this.#files = MachineStopFiles.of(parts.state, {
      clock,
      log: parts.log,
      applies: (stop) => this.#appliesHere(stop),
      onChange: (actions, loss) => this.#onFileChange(actions, loss),
    });
  }

  /** The stops created by commands and quarantines. Stops from policies are not included. Some may have expired. */
  get actions(): readonly StopAction[] {
    return [...this.#unconfirmed, ...[...this.#actions.values()].flat()];
  }

  /** Whether there is room for one more quarantine. */
  get mayQuarantine(): boolean {
    return (this.#quarantines.at(-MAX_QUARANTINES)?.untilMs ?? 0) <= this.#clock.wallMs();
  }

  /**
   * Starts a quarantine immediately, and sends it to the control plane or the stop file. From there, `flyball stops`
   * can list it and `resume` can lift it. If sending fails, the quarantine stays active in this process until it
   * expires. A process without persistence stores the quarantine in memory, where `resume` can also lift it.
   */
  quarantine(quarantine: Quarantine): Stop {
    const { workload, state, log } = this.#parts;
    const action = toQuarantineAction(quarantine, this.#control && workload.tenant, this.#clock.wallMs());
    this.#quarantines = [...activeAt(this.#quarantines, action.atMs), action];
    this.#unconfirmed = [...activeAt(this.#unconfirmed, action.atMs), action];
    this.#active.setStops('runaways', this.#unconfirmed);
    if (this.#control !== undefined) this.#control.quarantine(quarantine);
    else if (state.kind !== 'folder') this.#applyUnsaved(action);
    else
      this.#files?.primary
        .append(action)
        .catch((error) =>
          log.warn('failed to store a quarantine: it remains active until it expires', { error }),
        );
    return action;
  }

  /** Returns the command that lifts the quarantine with this id. */
  toResume(runaway: string): string {
    const flags = `--runaway ${runaway}`;
    return (
      this.#control?.toResume(`--namespace ${this.#parts.workload.tenant} ${flags}`) ??
      `flyball resume ${flags}`
    );
  }

  /** Watches this machine's stop file. Resolves once its stops are active. */
  async watchMachine(lifecycle: Lifecycle): Promise<void> {
    const { confirmation } = this.#parts;
    if (this.#files === undefined) return;
    const end = await this.#files.watch();
    if ((confirmation?.kind ?? 'none') !== 'none') this.#guarded = new GuardedStops(this.#inFile);
    lifecycle.onStop('stops', end, CLOSE_GRACE_MS);
  }

  /** The active stops that require the confirmation code, and cannot be lifted by appending to the file. */
  async listStopsNeedingCode(): Promise<StopAction[]> {
    await this.#readFile();
    const guarded = this.#guarded === undefined ? [] : (this.#actions.get('machine') ?? []);
    return activeAt([...guarded, ...this.#unsaved], this.#clock.wallMs());
  }

  /** Lifts the code-protected stop with this target. A person must have confirmed the action. */
  liftGuarded(action: StopAction): void {
    this.#applyUnsaved({ ...action, kind: 'resume' });
    this.#guarded?.lift(action.target);
    this.#applyFile(this.#inFile);
  }

  /** Every action in the stop file as last read, oldest first. */
  get stopFileActions(): readonly StopAction[] {
    return this.#inFile;
  }

  /**
   * Stores an action that a person has confirmed. The action is active in this process once the promise resolves. A
   * process without persistence writes only to lift a stop that is in the file.
   * @throws Problem or a system error (as a rejection) if the action cannot be stored.
   */
  async actConfirmed(action: StopAction): Promise<void> {
    const file = this.#files?.primary;
    if (file === undefined)
      throw new Problem(
        'UNAVAILABLE',
        'No state folder is available to store stops: set HOME or XDG_STATE_HOME.',
      );
    const isSaving = this.#parts.state.kind === 'folder';
    if (!isSaving) this.#applyUnsaved(action);
    if (isSaving || (action.kind === 'resume' && hasEffect(replay(await file.read()), action)))
      await file.append(action);
    await this.#readFile();
    if (action.kind === 'resume') this.#guarded?.lift(action.target);
    this.#applyFile(this.#inFile);
  }

  get #unsaved(): readonly StopAction[] {
    return this.#actions.get('unsaved') ?? [];
  }

  #applyUnsaved(action: StopAction): void {
    this.setActions('unsaved', applyAction(this.#unsaved, action));
  }

  /**
   * Reads the file now, instead of waiting for the next poll. Otherwise a very recent stop might not be noticed until
   * after it was lifted.
   */
  async #readFile(): Promise<void> {
    await this.#files?.read();
  }

  #onFileChange(actions: readonly StopAction[], loss: LostFile | undefined): void {
    const [before, wasKnown] = [this.#loss, this.#areKnown];
    this.#loss = loss;
    this.#areKnown ||= loss === undefined;
    if (loss?.message !== before?.message) this.#reportLoss(loss);
    const merged = loss === undefined ? actions : mergeStops(this.#inFile, actions);
    // A restored file is trusted like one that is read at the start.
    if (!wasKnown && this.#guarded !== undefined) this.#guarded = new GuardedStops(merged);
    if (!isDeepStrictEqual(merged, this.#inFile)) this.#applyFile(merged);
  }

  #reportLoss(loss: LostFile | undefined): void {
    this.#active.setStops('lost', this.#areKnown ? [] : [UNKNOWN_STOPS]);
    const effect = this.#areKnown ? 'new processes deny all calls' : 'all calls are denied';
    const sentence = loss === undefined ? 'the saved stops are readable again' : `${effect}: ${loss.message}`;
    this.#parts.onEvent({ kind: 'saving-changed', sentence, level: loss === undefined ? 'warn' : 'error' });
  }

  #applyFile(actions: readonly StopAction[]): void {
    this.#inFile = actions;
    this.#guarded?.follow(actions);
    this.setActions(
      'machine',
      this.#guarded?.stops.filter((stop) => this.#appliesHere(stop)) ?? replay(actions),
    );
    // A quarantine may have been stored and lifted between two polls.
    this.#confirm((own) =>
      actions.some(
        (action) =>
          isSameTarget(action.target, own.target) && action.untilMs >= own.untilMs && action.kind === 'stop',
      ),
    );
  }

  /**
   * Whether the stop can match any call in this process. If it cannot, lifting the stop should not require this run's
   * confirmation code.
   */
  #appliesHere({ target: { namespace = '*', agent = '*' } }: StopAction): boolean {
    const { tenant, agents } = this.#parts.workload;
    return (
      matchesGlob(namespace, tenant) &&
      (agents === undefined || [...agents].some((name) => matchesGlob(agent, name)))
    );
  }

  /** Replaces all stops of one source, and reports each change. Stops for other namespaces are ignored. */
  setActions(source: StopSource, all: readonly StopAction[]): void {
    const { workload, onEvent } = this.#parts;
    const wallMs = this.#clock.wallMs();
    const before = activeAt(this.#actions.get(source) ?? [], wallMs);
    const now = activeAt(all, wallMs).filter(({ target }) =>
      matchesGlob(target.namespace ?? '*', workload.tenant),
    );
    this.#actions.set(source, now);
    this.#active.setStops(source, now);
    const find = (stops: readonly StopAction[], stop: StopAction): StopAction | undefined =>
      stops.find((other) => isSameStop(other, stop));
    const isOwn = (stop: StopAction): boolean => find(this.#unconfirmed, stop) !== undefined;
    for (const stop of before)
      if (find(now, stop) === undefined) onEvent({ kind: 'stop-changed', stop, isLifted: true });
    for (const stop of now)
      if (!isOwn(stop) && !isDeepStrictEqual(find(before, stop), stop))
        onEvent({ kind: 'stop-changed', stop, isLifted: false });
    this.#confirm((own) => find(now, own) !== undefined);
  }

  /** Drops the local copy of confirmed quarantines. From now on the stop file or the control plane is authoritative. */
  #confirm(isKept: (own: StopAction) => boolean): void {
    if (!this.#unconfirmed.some(isKept)) return;
    this.#unconfirmed = this.#unconfirmed.filter((own) => !isKept(own));
    this.#active.setStops('runaways', this.#unconfirmed);
  }
}
