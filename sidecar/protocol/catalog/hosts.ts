export { providerAtHost } from '../../../core/providers/hosts.ts';
