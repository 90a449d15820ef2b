// Injects a manifest that may have been injected before. Unlike the webhook, which sees its own work again, it replaces
// the sidecar with one for the current settings and annotations.

import { isDeepStrictEqual } from 'node:util';
import { KEY_PLACEHOLDER } from '../../lib/agent-env/key-placeholder.ts';
import { type Injection, type InjectionPlace, injectSidecar } from './injection.ts';
import type { InjectionSettings } from './injection-settings.ts';
import { applyPatch, type JsonPatchOperation, pointer } from './json-patch.ts';
import { injectedAgentOf } from './late-containers.ts';
import { namedVariables } from './own-variables.ts';
import type { Container, Pod } from './pod.ts';
import { POD_KEYS } from './pod-keys.ts';
import { removeSidecar } from './remove-sidecar.ts';
import { findSidecar } from './sidecar-container.ts';

const IMAGE_ONLY =
  "only the sidecar's image is updated, because the first injection replaced a container's own proxy or CA variables; to apply other settings and annotations, inject the original manifest";

/**
 * Like `injectSidecar`, but updates a sidecar that an earlier injection added. The agent keeps its name, under which its
 * usage is recorded, unless the annotation names it. A sidecar that was added by hand is left unchanged.
 */
export function injectOrUpdate(pod: Pod, place: InjectionPlace, settings: InjectionSettings): Injection {
  const position = findSidecar(pod);
  const sidecar = pod.spec.initContainers?.[position];
  const agent = sidecar && injectedAgentOf(sidecar);
  if (sidecar === undefined || agent === undefined) return injectSidecar(pod, place, settings);
  const removal = removeSidecar(pod, position);
  if (removal === undefined) return updateImage(position, injectSidecar(pod, place, settings), settings);
  const names = { agent, alias: namedVariables(sidecar).FLYBALL_AGENT_ALIAS };
  const injection = injectSidecar(applyPatch(pod, removal), place, settings, names);
  if (injection.kind !== 'injected') return injection;
  const patch = [...removal, ...injection.patch, ...keepResources(pod, sidecar)];
  const updated = applyPatch(pod, patch);
  if (isDeepStrictEqual(updated, pod))
    return { kind: 'skipped', reason: 'the sidecar is up to date', warnings: [] };
  return { ...injection, patch, warnings: [...injection.warnings, ...warnOfLostKeys(sidecar, updated)] };
}

function updateImage(position: number, completed: Injection, { image }: InjectionSettings): Injection {
  if (completed.kind === 'refused') return completed;
  const path = pointer('spec', 'initContainers', position, 'image');
  return {
    kind: 'injected',
    patch: [...(completed.kind === 'injected' ? completed.patch : []), { op: 'add', path, value: image }],
    warnings: [...completed.warnings, IMAGE_ONLY],
  };
}

/** The pod's own resources already include those of the old sidecar, so both stay as they are. */
function keepResources({ spec }: Pod, { resources = {} }: Container): JsonPatchOperation[] {
  if (spec.resources == null) return [];
  return [
    { op: 'replace', path: pointer('spec', 'resources'), value: spec.resources },
    { op: 'replace', path: pointer('spec', 'initContainers', 0, 'resources'), value: resources },
  ];
}

/** Warns about each provider whose key the old sidecar held and the new one does not, if placeholders remain. */
function warnOfLostKeys(old: Container, { spec }: Pod): string[] {
  const [sidecar, ...inits] = spec.initContainers ?? [];
  const providersOf = (container: Container | undefined): string[] =>
    (container && namedVariables(container).FLYBALL_PROVIDER_KEYS)?.match(
      /(?<=^|,)[^,=]+?(?=(?:\.\d+)?=)/g,
    ) ?? [];
  const hasPlaceholder = [...spec.containers, ...inits].some(({ env }) =>
    env?.some(({ value }) => value === KEY_PLACEHOLDER),
  );
  return providersOf(old)
    .filter((name) => hasPlaceholder && !providersOf(sidecar).includes(name))
    .map(
      (name) =>
        `the sidecar no longer holds the key for ${name}; give the containers that key instead of the placeholder, or list it in the annotation ${POD_KEYS.providerKeys.key}`,
    );
}
