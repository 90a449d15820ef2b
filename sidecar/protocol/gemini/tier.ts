// How the Gemini API names its service tiers.

/** Normalizes `SERVICE_TIER_PRIORITY` or `priority` to the name in the price list. Undefined if no tier is set. */
export function toTier(text: string | undefined): string | undefined {
  const tier = text?.toLowerCase().replace(/^service_tier_/, '');
  return tier === '' || tier === 'unspecified' ? undefined : tier;
}
