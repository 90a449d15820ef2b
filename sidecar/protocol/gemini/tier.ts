// How the Gemini API names its service tiers.

/** Normalizes `SERVICE_TIER_PRIORITY`, `ON_DEMAND_PRIORITY` or `priority` to the price list's name; undefined if unset. */
export function toTier(text: string | undefined): string | undefined {
  const tier = text?.toLowerCase().replace(/^(?:service_tier_|traffic_type_|on_demand_?)/, '');
  return tier === '' || tier === 'unspecified' ? undefined : tier;
}
