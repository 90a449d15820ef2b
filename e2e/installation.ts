// Flyball installed on a dedicated cluster following the chart's README, with an ungoverned model provider.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { MeterReport } from '../examples/provider/meter.ts';
import { LOCAL_REGISTRY } from '../scripts/release/version.ts';
import type { Cluster } from './cluster/cluster.ts';
import { startCluster } from './cluster/start-cluster.ts';
import { buildImageOf, buildImages, IMAGE_ALIASES, type Programs } from './images.ts';
import { type Placeholders, type Section, scriptOf } from './manual.ts';

const ROOT = new URL('../', import.meta.url).pathname;
const CHART = `${ROOT}helm/flyball`;

/** The checkout of the last release, which `make e2e-faults` builds. */
const RELEASED = process.env.FLYBALL_RELEASED ?? '';

/** An installation of Flyball, with the operations that tests need. */
export class Installation {
  readonly cluster: Cluster;

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  /**
   * Creates a cluster with the provider and the images, including those for `programs`. `env` is passed to
   * `startCluster`.
   */
  static async create(name: string, programs: Programs = {}, env = process.env): Promise<Installation> {
    const cluster = await startCluster(name, env);
    const installation = new Installation(cluster);
    try {
      await buildImages((archive) => cluster.load(archive), programs);
      for (const [alias, image] of Object.entries(IMAGE_ALIASES))
        await cluster.onNode(`ctr --namespace k8s.io images tag ${image} ${alias}`);
      await installation.apply('provider.yaml');
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return installation;
  }

  /** Installs the chart, or a changed one. Resolves when every replica is ready. */
  async install(...values: readonly string[]): Promise<void> {
    const settings = values.flatMap((value) => ['--set', value]);
    const where = ['--namespace', 'flyball', '--create-namespace', '--wait', '--timeout', '2m'];
    await this.cluster.run('helm', ['upgrade', '--install', 'flyball', CHART, ...where, ...settings]);
  }

  /** Installs the last release with its own chart and program. */
  async installRelease(...values: readonly string[]): Promise<void> {
    await buildImageOf(RELEASED, `${LOCAL_REGISTRY}/flyball:released`, (archive) =>
      this.cluster.load(archive),
    );
    const settings = ['image.tag=released', ...values].flatMap((value) => ['--set', value]);
    const where = ['--namespace', 'flyball', '--create-namespace', '--wait'];
    await this.cluster.run('helm', [
      'install',
      'flyball',
      join(RELEASED, 'helm/flyball'),
      ...where,
      ...settings,
    ]);
  }

  /** Runs kubectl with the `flyball` plugin available. */
  kubectl(...args: readonly string[]): Promise<string> {
    return this.cluster.run('kubectl', args);
  }

  /**
   * Runs the commands from a section of the manual in the checkout. Resolves to their output, or rejects at the first
   * failure.
   */
  follow(section: Section, placeholders?: Placeholders): Promise<string> {
    return this.cluster.run('sh', ['-ec', `cd "$0"\n${scriptOf(section, placeholders)}`, ROOT]);
  }

  /** Applies a file from `manifests/`, transformed by `change`. */
  async apply(manifest: string, change: (text: string) => string = (text) => text): Promise<string> {
    const text = readFileSync(new URL(`manifests/${manifest}`, import.meta.url), 'utf8');
    return this.cluster.run('kubectl', ['apply', '-f', '-'], change(text));
  }

  /** Starts three agents in a namespace with sidecar injection enabled. */
  async startAgents(): Promise<void> {
    await this.kubectl('create', 'namespace', 'agents');
    await this.kubectl('label', 'namespace', 'agents', 'flyball.dev/inject=enabled');
    await this.apply('agents.yaml');
    await this.kubectl('rollout', 'status', 'deployment/code-review', '-n', 'agents', '--timeout=2m');
  }

  /** The newest pod in the namespace `agents`, as `pod/NAME`. Those that it replaced may still be terminating. */
  async findNewestAgent(): Promise<string> {
    const byAge = '--sort-by=.metadata.creationTimestamp';
    const names = await this.kubectl('get', 'pods', '-n', 'agents', byAge, '-o', 'name');
    return names.trim().split('\n').at(-1) ?? '';
  }

  /** One line for each selected pod, with its uid and the restart count of each container. */
  listRestarts(namespace: string, selector = ''): Promise<string> {
    // The order of the results of `..restartCount` is random.
    const counts =
      '{.status.initContainerStatuses[*].restartCount} {.status.containerStatuses[*].restartCount}';
    const path = `jsonpath={range .items[*]}{.metadata.uid} ${counts}{"\\n"}{end}`;
    return this.kubectl('get', 'pods', '-n', namespace, `--selector=${selector}`, '-o', path);
  }

  /** Waits for a policy condition, given as `TYPE=STATUS`. Rejects after one minute. */
  async waitFor(condition: string, policy = 'code-review'): Promise<void> {
    const name = `ratelimitpolicy.flyball.dev/${policy}`;
    try {
      await this.kubectl('wait', `--for=condition=${condition}`, name, '-n', 'agents', '--timeout=60s');
    } catch (cause) {
      const status = await this.kubectl('get', name, '-n', 'agents', '-o', 'jsonpath={.status}').catch(
        String,
      );
      const pods = await this.kubectl('get', 'pods', '-A').catch(String);
      throw new Error(`policy ${policy} did not become ${condition}: ${status}\n${pods}`, { cause });
    }
  }

  async conditionOf(type: string, policy = 'code-review'): Promise<unknown> {
    const path = `jsonpath={.status.conditions[?(@.type=="${type}")]}`;
    return JSON.parse(await this.kubectl('get', 'frlp', policy, '-n', 'agents', '-o', path));
  }

  /** Returns a command for `Cluster.onNode` that lists the processes of the sidecar of a pod in the namespace `agents`. */
  async sidecarPidsCommand(pod: string): Promise<string> {
    const path = 'jsonpath={.status.initContainerStatuses[0].containerID}';
    const id = (await this.kubectl('get', 'pod', pod, '-n', 'agents', '-o', path)).split('//')[1];
    return `grep -ls ${id} /proc/[0-9]*/cgroup | cut -d/ -f3`;
  }

  /**
   * The provider's meter. Retries while the cluster recovers, because it routes no traffic to pods of a node that was
   * unavailable.
   */
  async meter(): Promise<MeterReport> {
    const endMs = performance.now() + UNWELL_MS;
    for (;;) {
      try {
        return JSON.parse(await this.kubectl('get', '--raw', `${PROVIDER}/meter`)) as MeterReport;
      } catch (error) {
        if (performance.now() > endMs) throw error;
        await pause(500);
      }
    }
  }
}

/** How long a cluster may need to notice that its nodes are back. */
const UNWELL_MS = 90_000;

const PROVIDER = '/api/v1/namespaces/models/services/provider:80/proxy';
