// Keeps the nftables rules of a testbed in sync with its NetworkPolicies, namespaces and pods. It watches them, because
// listing them every second takes a tenth of a core from the cluster.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { toNetworkRules } from './network-rules.ts';
import { runProgram } from './program.ts';

const COLLECTIONS = [
  '/apis/networking.k8s.io/v1/networkpolicies',
  '/api/v1/namespaces',
  '/api/v1/pods',
  '/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices',
];

/** By default the API server ends a watch after 30 to 60 minutes. */
const WATCH_S = 86_400;

/** Enforces NetworkPolicies until `stop` is called. The API server must not restart meanwhile. */
export class NetworkEnforcer {
  readonly #enter: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #watches: readonly ChildProcess[];
  /** Keyed by uid. */
  readonly #resources = new Map<string, unknown>();
  #appliedRules = '';
  /** The last of the queued updates. It never rejects. */
  #updated = Promise.resolve();
  #firstFailure: unknown;

  /** `enter` is the script that runs a program in the cluster that `env` names. */
  constructor(enter: string, env: NodeJS.ProcessEnv) {
    this.#enter = enter;
    this.#env = env;
    this.#watches = COLLECTIONS.map((path) => this.#watch(path));
  }

  /** Removes the rules. Rejects if a watch ended early or an update failed, because the tests then ran under outdated rules. */
  async stop(): Promise<void> {
    const running = this.#watches.filter((watch) => watch.kill());
    await Promise.all(running.map((watch) => once(watch, 'close')));
    await this.#updated;
    await runProgram(this.#enter, ['nft', '-f', '-'], { env: this.#env, input: toNetworkRules([]) });
    if (this.#firstFailure !== undefined)
      throw new Error(`failed to enforce NetworkPolicies: ${this.#firstFailure}`);
  }

  /** A watch begins with an event for each existing resource. */
  #watch(path: string): ChildProcess {
    const args = ['kubectl', 'get', '--raw', `${path}?watch=true&timeoutSeconds=${WATCH_S}`];
    const watch = spawn(this.#enter, args, { env: this.#env, stdio: ['ignore', 'pipe', 'inherit'] });
    watch.on('exit', () => {
      if (!watch.killed) this.#firstFailure ??= `the watch of ${path} ended`;
    });
    createInterface(watch.stdout).on('line', (event) => {
      // The last line of a killed watch may be truncated.
      if (watch.killed) return;
      this.#updated = this.#updated
        .then(() => this.#update(event))
        .catch((error: unknown) => {
          this.#firstFailure ??= error;
        });
    });
    return watch;
  }

  async #update(event: string): Promise<void> {
    const { type, object } = JSON.parse(event);
    if (type === 'DELETED') this.#resources.delete(object.metadata.uid);
    else this.#resources.set(object.metadata.uid, object);
    const rules = toNetworkRules([...this.#resources.values()]);
    if (rules === this.#appliedRules) return;
    await runProgram(this.#enter, ['nft', '-f', '-'], { env: this.#env, input: rules });
    this.#appliedRules = rules;
  }
}
