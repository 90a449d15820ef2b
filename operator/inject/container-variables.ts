// Passes the original base URLs and proxies of a pod's containers to the sidecar.

import { containerVariable } from '../../wire/container-variables.ts';
import type { OwnVariable } from './own-variables.ts';
import type { EnvVariable } from './pod.ts';

/** The original variables of containers. Containers with equal variables share a number. */
export class ContainerVariables {
  readonly #containers: (readonly OwnVariable[])[] = [];

  /** The number of a container with these variables, from 1. */
  numberOf(variables: readonly OwnVariable[]): number {
    const known = this.#containers.findIndex((each) => JSON.stringify(each) === JSON.stringify(variables));
    return known < 0 ? this.#containers.push(variables) : known + 1;
  }

  /** The same variables, renamed for the sidecar's environment. */
  get variables(): EnvVariable[] {
    if (this.#containers.length === 0) return [];
    const renamed = this.#containers.flatMap((variables, index) =>
      variables.flatMap(([name, definitions]) =>
        definitions.map((definition, source) => ({
          name: containerVariable(index + 1, name, source + 1),
          ...definition,
        })),
      ),
    );
    return [{ name: 'FLYBALL_CONTAINERS', value: String(this.#containers.length) }, ...renamed];
  }
}
