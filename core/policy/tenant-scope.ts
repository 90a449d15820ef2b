// A sidecar serves one namespace, and gets only the rules for it. A simulation serves many with one set of rules.

/** Limits a rule to the calls of some namespaces. */
export type TenantScope = {
  /** Default: all. */
  readonly appliesToTenant?: (tenant: string) => boolean;
};

export function isInScope({ appliesToTenant }: TenantScope, tenant: string): boolean {
  return appliesToTenant === undefined || appliesToTenant(tenant);
}
