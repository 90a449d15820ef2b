// The names of service tiers. Providers spell the same tier in several ways; price lists have one name for it.

/**
 * The names of the standard tier. Prepaid capacity (`scale`, `reserved`, `provisioned_throughput`) is not included, so
 * that a price file can give it a separate price.
 */
const STANDARD: ReadonlySet<string> = new Set(['default', 'standard', 'auto', 'on_demand', 'unspecified']);

/**
 * Matches a tier name, without Google's prefixes as in `SERVICE_TIER_FLEX` or `ON_DEMAND_FLEX`. The length is bounded,
 * because callers choose the name.
 */
const NAME = /^(?:service_tier_|traffic_type_|on_demand_)?([\w-]{1,64})$/;

/**
 * Converts a tier name to the lower-case name used in price lists. Returns undefined for the standard tier and for
 * invalid names.
 */
export function toTier(text: string | undefined): string | undefined {
  if (text === undefined || STANDARD.has(text)) return undefined;
  const tier = NAME.exec(text.toLowerCase())?.[1];
  return tier === undefined || STANDARD.has(tier) ? undefined : tier;
}

/**
 * The request and response headers that specify a tier for Bedrock's invoke API. Optimized latency is priced as a tier.
 */
export const BEDROCK_TIER_HEADERS = [
  'x-amzn-bedrock-service-tier',
  'x-amzn-bedrock-performanceconfig-latency',
] as const;
