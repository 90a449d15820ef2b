import { describe, expect, it } from 'vitest';
import { isGiven, readSettings } from '../../../../lib/runtime/settings.ts';
import { API_SETTINGS, toApiAddress } from '../../../../operator/kube/api/api-address.ts';

/** The address resolved from these flags and variables. */
function addressOf(texts: Readonly<Record<string, string>>) {
  const source = new Map(Object.entries(texts));
  const read = readSettings(API_SETTINGS, { flag: source, env: source });
  if (read.kind === 'invalid') throw new Error(read.problems.join());
  return toApiAddress(
    read.settings,
    new Map(read.inUse.filter(isGiven).map(({ name, origin }) => [name, origin])),
  );
}

describe('an operator', () => {
  it.each([
    [{}, undefined],
    [{ KUBECONFIG: 'a' }, 'a'],
    [{ KUBECONFIG: 'a', '--kubeconfig': 'b' }, 'b'],
    [{ KUBECONFIG: 'a', FLYBALL_KUBE_TOKEN: 'token' }, undefined],
  ])('given %j, uses the kubeconfig %s', (texts, kubeconfig) => {
    expect(addressOf(texts).kubeconfig).toBe(kubeconfig);
  });

  it.each([
    [{ '--kubeconfig': 'a', '--kube-ca': 'b' }, /--kubeconfig cannot be combined with --kube-ca/],
    [{ '--kube-context': 'a' }, /requires --kubeconfig/],
  ])('does not start with %j', (texts, message) => {
    expect(() => addressOf(texts)).toThrow(message);
  });
});
