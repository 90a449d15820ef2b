// A Kubernetes Service has several names: with and without the cluster's domain, and one below those for each of its pods.

/** Returns a Service's name without the cluster's domain. Any other host is returned unchanged. */
export function withoutClusterDomain(host: string): string {
  return host.replace(/\.svc\.cluster\.local$/, '.svc');
}

/** Returns the one of the `declared` hosts whose Service `host` names in another way, if `host` is not declared itself. */
export function findDeclaredName(host: string, declared: readonly string[]): string | undefined {
  const name = `.${withoutClusterDomain(host)}`;
  if (!name.endsWith('.svc') || declared.includes(host)) return undefined;
  return declared.find((each) => name.endsWith(`.${withoutClusterDomain(each)}`));
}
