// The fences of a cluster that has none.

export const NO_FENCES = {
  isSynced: true,
  isWatching: true,
  version: '',
  viewOf: () => ({ rules: undefined, policies: [] }),
};
