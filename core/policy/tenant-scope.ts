// Scopes rules to namespaces. A sidecar serves one namespace and receives only its rules, but a simulation serves many
// namespaces with one rule set.

/** Limits a rule to the calls of some namespaces. */
export type TenantScope = {
  /** Whether the rule applies to a namespace. If absent, it applies to all. */
  readonly appliesToTenant?: (tenant: string) => boolean;
};

export function isInScope({ appliesToTenant }: TenantScope, tenant: string): boolean {
  return appliesToTenant === undefined || appliesToTenant(tenant);
}
