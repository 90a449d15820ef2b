/**
 * Options for a child that is awaited synchronously during a run. They keep it out of the run's process group.
 *
 * Ctrl-Z stops the whole group, except for a run that handles SIGTSTP to offer a top-up. That run would wait forever for
 * its stopped child, and the shell would never get the terminal back. `spawnSync` honours `detached`, although only
 * `spawn` documents it.
 */
export const DETACHED = { detached: true } as const;
