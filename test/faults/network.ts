// The machines of a test: network namespaces on one switch. The switch has its own namespace, so the host's firewall
// does not apply. Packets between two machines can be dropped, in one direction or in both.

import { execFileSync } from 'node:child_process';

/** A packet destination. */
export type Place = { /** An IPv4 address. */ readonly address: string };

/** One machine. */
export type Machine = Place & {
  /** A command prefix that runs a command on this machine. Signals reach the command itself. */
  readonly command: readonly string[];
};

/** A MAC address that no machine has. */
const NOWHERE = '02:00:00:00:00:00';

const MACHINES = 250;

/** A virtual network of machines. This process reaches the machines, and they reach it as `host`. */
export class Network {
  /** Unique among concurrent tests. Interface names have at most 15 characters. */
  readonly #id = `fb${process.pid}`;
  readonly #prefix: string;
  readonly #machines: Machine[] = [];
  readonly #names = new Map<Machine, string>();
  readonly #removeAtExit = (): void => this.remove();

  /** Throws an error that names the missing prerequisite if the network cannot be created. */
  constructor() {
    this.#prefix = findFreePrefix();
    process.once('exit', this.#removeAtExit);
    const hub = this.#id;
    ip(`netns add ${hub}`);
    ip(`-n ${hub} link add switch up type bridge`);
    ip(`link add ${this.#id} type veth peer name host netns ${hub}`);
    ip(`-n ${hub} link set host up master switch`);
    ip(`addr add ${this.host.address}/24 dev ${this.#id}`);
    ip(`link set ${this.#id} up`);
  }

  /** The machine of this process. */
  get host(): Place {
    return { address: `${this.#prefix}.1` };
  }

  /** Adds a machine. */
  add(): Machine {
    const number = this.#machines.length + 2;
    if (number > MACHINES) throw new Error('the network is full');
    const name = `${this.#id}-${number}`;
    const machine = { address: `${this.#prefix}.${number}`, command: ['ip', 'netns', 'exec', name] };
    ip(`netns add ${name}`);
    this.#machines.push(machine);
    this.#names.set(machine, name);
    ip(`-n ${this.#id} link add port${number} up master switch type veth peer name eth0 netns ${name}`);
    ip(`-n ${name} addr add ${machine.address}/24 dev eth0`);
    ip(`-n ${name} link set eth0 up`);
    ip(`-n ${name} link set lo up`);
    return machine;
  }

  /** Drops all packets from `from` to `to`. The other direction is unaffected. */
  cut(from: Machine, to: Place): void {
    ip(`-n ${this.#names.get(from)} neigh replace ${to.address} lladdr ${NOWHERE} dev eth0 nud permanent`);
  }

  /** Undoes `cut`. */
  mend(from: Machine, to: Place): void {
    ip(`-n ${this.#names.get(from)} neigh del ${to.address} dev eth0`);
  }

  /** Deletes the network. Processes on the machines must have ended. */
  remove(): void {
    process.off('exit', this.#removeAtExit);
    // The kernel deletes a namespace's links asynchronously, but the next network needs this name immediately.
    ip(`link del ${this.#id}`);
    for (const name of [...this.#names.values(), this.#id]) ip(`netns del ${name}`);
    this.#names.clear();
  }
}

/** The first three octets of a private network to which this machine has no route yet. */
function findFreePrefix(): string {
  const routes = ip('-4 route show table all');
  for (let part = process.pid % 256, tries = 0; tries < 256; tries++, part = (part + 1) % 256) {
    const prefix = `10.213.${part}`;
    if (!routes.includes(`${prefix}.`)) return prefix;
  }
  throw new Error('every network of 10.213.0.0/16 is in use');
}

function ip(words: string): string {
  if (process.getuid?.() !== 0) throw new Error('tests of faults make network namespaces: run them as root');
  try {
    return execFileSync('ip', words.split(' '), { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
  } catch (error) {
    const { code, stderr } = error as NodeJS.ErrnoException & { stderr?: string }; // execFileSync documents this shape for its errors.
    if (code === 'ENOENT') throw new Error('tests of faults need `ip`, on Debian: apt-get install iproute2');
    throw new Error(`ip ${words}: ${stderr?.trim()}`);
  }
}
