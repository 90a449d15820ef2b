// Sample policy documents in their published form.

/** A valid policy: at most this many calls a minute. */
export function documentOf(name: string, limit = 10, namespace = 'default'): string {
  return JSON.stringify({
    apiVersion: 'flyball.dev/v1alpha1',
    kind: 'RateLimitPolicy',
    metadata: { name, namespace },
    spec: { limits: [{ name: 'calls', unit: 'Requests', rates: [{ limit, window: '1m' }] }] },
  });
}
