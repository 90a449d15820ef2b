// Our own reconstruction of the default NetworkPolicies and DNS settings that agent platforms apply to their pods.

import type { NetworkPolicy } from '../../../../operator/kube/pods/control-route.ts';

type Spec = NonNullable<NetworkPolicy['spec']>;

export function networkPolicyOf(name: string, spec: Partial<Spec>, namespace = 'agents'): NetworkPolicy {
  return { metadata: { name, namespace }, spec: { podSelector: {}, policyTypes: ['Egress'], ...spec } };
}

export const OPENCLAW_LABELS = { 'app.kubernetes.io/name': 'openclaw', 'app.kubernetes.io/instance': 'claw' };

/** DNS and HTTPS to anywhere, and nothing else. */
export const OPENCLAW = networkPolicyOf('claw', {
  podSelector: { matchLabels: OPENCLAW_LABELS },
  policyTypes: ['Ingress', 'Egress'],
  egress: [
    {
      ports: [
        { protocol: 'UDP', port: 53 },
        { protocol: 'TCP', port: 53 },
      ],
    },
    { ports: [{ protocol: 'TCP', port: 443 }] },
  ],
});

export const SANDBOX_LABELS = { 'agents.x-k8s.io/sandbox-template-ref-hash': '9f3a61c2' };

/** Stands in for public name servers, using addresses reserved for documentation. */
export const SANDBOX_DNS = { dnsPolicy: 'None', dnsConfig: { nameservers: ['192.0.2.53', '198.51.100.53'] } };

/** Every public address, and no private one. */
export const SANDBOX = networkPolicyOf('python-network-policy', {
  podSelector: { matchLabels: SANDBOX_LABELS },
  policyTypes: ['Ingress', 'Egress'],
  egress: [
    {
      to: [
        {
          ipBlock: {
            cidr: '0.0.0.0/0',
            except: ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '169.254.0.0/16'],
          },
        },
        { ipBlock: { cidr: '::/0', except: ['fc00::/7', 'fe80::/10'] } },
      ],
    },
  ],
});
