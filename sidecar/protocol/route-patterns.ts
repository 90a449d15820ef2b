// Compiles the path patterns in a provider's `freePosts`.

/**
 * Each pattern matches a whole path. `ID` stands for one segment, and a final `*` for one or more. Segments may contain
 * no dots or escapes, so a matching path cannot resolve to another one.
 */
export function routePatterns(...paths: readonly string[]): readonly RegExp[] {
  return paths.map(
    (path) => new RegExp(`^${path.replaceAll('ID', SEGMENT).replace('/*', `(?:/${SEGMENT})+`)}$`),
  );
}

const SEGMENT = '[A-Za-z0-9_-]+';
