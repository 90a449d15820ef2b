// The hosts of Vertex AI. SDKs choose one by the location, which is also in the path.

const GLOBAL_ORIGIN = 'https://aiplatform.googleapis.com';

/**
 * Extracts the location from a path. The first group is a multi-region, and the second a region. Neither can contain a
 * character that would end the host name.
 */
const LOCATION =
  /^\/v1\w*\/projects\/[^/?]+\/locations\/(?:(us|eu)|([a-z]{2,20}-[a-z]{2,20}\d{1,2}))(?:[/?:]|$)/;

export const REGIONS = {
  globalOrigin: GLOBAL_ORIGIN,
  originOf(target: string): string {
    const [, multiRegion, region] = LOCATION.exec(target) ?? [];
    if (multiRegion !== undefined) return `https://aiplatform.${multiRegion}.rep.googleapis.com`;
    return region === undefined ? GLOBAL_ORIGIN : `https://${region}-aiplatform.googleapis.com`;
  },
};
