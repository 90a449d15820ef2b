// Where policies usually are, and which files in a folder are policies.

/** The folder that `flyball init` writes to by default. */
export const USUAL_POLICIES = 'policies/';

/** Whether a file with this name is read when its folder is given as a policy path. */
export function isPolicyFileName(name: string): boolean {
  return /^[^.].*\.(?:ya?ml|json)$/s.test(name);
}
