// Measures peers in short alternating slices, so that background activity on the machine affects all of them equally.
// Only ratios within one round are compared: an absolute figure alone means little.

import { median } from './percentile.ts';

/** The measurements of one time slice, by name. */
export type Sample<Figure extends string> = Readonly<Record<Figure, number>>;

/** All slices, by peer; each list has one sample per round. */
export class Slices<Figure extends string> {
  readonly #samples: ReadonlyMap<string, readonly Sample<Figure>[]>;

  constructor(samples: ReadonlyMap<string, readonly Sample<Figure>[]>) {
    this.#samples = samples;
  }

  /** Returns the median of a figure over all rounds. */
  median(peer: string, figure: Figure): number {
    return median(this.#of(peer).map((sample) => sample[figure]));
  }

  /** Returns the maximum of a figure over all rounds. */
  largest(peer: string, figure: Figure): number {
    return Math.max(...this.#of(peer).map((sample) => sample[figure]));
  }

  /** The median of the ratios of each round. */
  ratio(peer: string, base: string, figure: Figure): number {
    const bases = this.#of(base);
    return median(
      this.#of(peer).map((sample, round) => sample[figure] / (bases[round]?.[figure] ?? Number.NaN)),
    );
  }

  #of(peer: string): readonly Sample<Figure>[] {
    const samples = this.#samples.get(peer);
    if (samples === undefined) throw new Error(`${peer} was not measured`);
    return samples;
  }
}

/** Measures each peer once per round, in turn. */
export async function alternate<Peer extends { readonly name: string }, Figure extends string>(
  peers: readonly Peer[],
  rounds: number,
  measure: (peer: Peer) => Promise<Sample<Figure>>,
): Promise<Slices<Figure>> {
  const samples = new Map<string, Sample<Figure>[]>(peers.map(({ name }) => [name, []]));
  for (let round = 0; round < rounds; round++) {
    for (const peer of peers) samples.get(peer.name)?.push(await measure(peer));
  }
  return new Slices(samples);
}
