// Replicas and sidecars of any version as processes on this machine, with one etcd.

import { execFile } from 'node:child_process';
import { readFileSync, renameSync } from 'node:fs';
import { promisify } from 'node:util';
import { startEtcd } from '../../bench/peers/etcd.ts';
import { type Member, startMember } from '../../examples/processes/member.ts';
import type { ControlView } from '../../operator/control-view.ts';
import type { SharesView } from '../../operator/shares-view.ts';
import { createFolder, type Folder } from '../folder.ts';

/** The views that a replica reports. */
export type ReplicaViews = { readonly control: ControlView; readonly shares: SharesView };

/** Where sidecars send calls, by the name of each upstream. */
type Upstreams = Readonly<Record<string, string>>;

/**
 * A cluster whose processes and files are cleaned up when this process exits. Each `program` is the `bin/flyball` of
 * one version.
 */
export class MixedCluster {
  readonly #etcdUrl: string;
  readonly #etcd: Member;
  readonly #folder: Folder;
  readonly #upstreams: Upstreams;
  readonly #replicas = new Map<string, Member>();
  readonly #sidecars = new Map<string, Member>();

  private constructor(folder: Folder, etcd: Member & { readonly url: string }, upstreams: Upstreams) {
    this.#folder = folder;
    this.#etcd = etcd;
    this.#etcdUrl = etcd.url;
    this.#upstreams = upstreams;
  }

  /** Starts its etcd. */
  static async start(policies: string, upstreams: Upstreams): Promise<MixedCluster> {
    const folder = createFolder({ 'policies.yaml': policies });
    process.once('exit', () => folder.remove());
    return new MixedCluster(folder, await startEtcd(folder.pathOf('etcd')), upstreams);
  }

  /** Resolves once the replica listens. A running replica of the same name shuts down gracefully first. */
  async startReplica(name: string, program: string): Promise<void> {
    await this.endReplica(name, 'stop');
    const words = [
      ...[
        'control',
        '--name',
        name,
        '--policies',
        this.#folder.pathOf('policies.yaml'),
        '--etcd',
        this.#etcdUrl,
      ],
      ...['--listen', '127.0.0.1:0', '--health', '127.0.0.1:0', '--confirmation', 'none'],
    ];
    this.#replicas.set(
      name,
      await startMember(program, words, /sidecars on (\S+), metrics on (\S+)\/metrics/),
    );
  }

  /** The origin at which a running replica serves its admin routes. */
  healthOf(replica: string): string {
    return this.#replicas.get(replica)?.said[2] ?? '';
  }

  /** Kills every process. */
  async close(): Promise<void> {
    await Promise.all(
      [...this.#sidecars.values(), ...this.#replicas.values(), this.#etcd].map((each) => each.kill()),
    );
  }

  /** Resolves once no replica of this name runs. */
  async endReplica(name: string, how: 'stop' | 'kill'): Promise<void> {
    await this.#replicas.get(name)?.[how]();
    this.#replicas.delete(name);
  }

  /** Resolves once the sidecar listens. A running sidecar of the same name shuts down gracefully first. */
  async startSidecar(name: string, program: string): Promise<void> {
    const before = this.#sidecars.get(name);
    this.#sidecars.delete(name);
    await before?.stop();
    const control = [...this.#replicas.values()].map(({ said }) => `http://${said[1]}`).join();
    const words = [
      ...['serve', '--pod', name, '--control', control],
      ...Object.entries(this.#upstreams).flatMap((entry) => ['--upstream', entry.join('=')]),
      ...['--port', '0', '--health-port', '0'],
    ];
    this.#sidecars.set(name, await startMember(program, words, /listening on (\S+),/));
  }

  /** Where the agent of a sidecar calls a tool; undefined while the sidecar is replaced. */
  urlOf(sidecar: string, upstream: string, tool: string): string | undefined {
    const origin = this.#sidecars.get(sidecar)?.said[1];
    return origin && `${origin}/upstream/${upstream}/${tool}`;
  }

  /** Adds a policy to the file that every replica reads. */
  addPolicy(policy: string): void {
    const file = this.#folder.pathOf('policies.yaml');
    this.#folder.write('next', `${readFileSync(file, 'utf8')}---\n${policy}`);
    renameSync(this.#folder.pathOf('next'), file);
  }

  /** Runs `flyball audit` with these arguments and returns its output. Rejects on failure. */
  async audit(program: string, ...words: readonly string[]): Promise<string> {
    return (await promisify(execFile)(program, ['audit', ...words, '--etcd', this.#etcdUrl])).stdout;
  }

  /** Rejects if the replica is not running. */
  async viewsOf(replica: string): Promise<ReplicaViews> {
    const read = async (path: string): Promise<unknown> => {
      // Do not reuse connections: the server may close an idle one just as the next request is sent.
      const headers = { connection: 'close' };
      return (await fetch(`${this.healthOf(replica)}${path}`, { headers })).json();
    };
    return { control: await read('/v1/control'), shares: await read('/v1/shares') } as ReplicaViews;
  }
}
