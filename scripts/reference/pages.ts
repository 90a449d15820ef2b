// The pages of docs/reference/ that have generated sections. Their other text is edited in the page.

import { BOUND_SECTIONS } from './bounds.ts';
import { CAPTURE_SECTIONS, CLIENT_SECTIONS, TRIAL_SECTIONS } from './clients.ts';
import { COMMAND_LINE_SECTIONS } from './command-line.ts';
import { ERROR_SECTIONS } from './errors.ts';
import type { Sections } from './markdown.ts';
import { METRIC_SECTIONS } from './metrics.ts';
import { MODE_SECTIONS } from './modes.ts';
import { POD_SECTIONS } from './pods.ts';
import { POLICY_SECTIONS } from './policy.ts';
import { PROVIDER_SECTIONS } from './providers.ts';
import { ROUTE_SECTIONS } from './routes.ts';
import { SDK_SECTIONS } from './sdks.ts';
import { TOOL_TYPE_SECTIONS } from './tool-types.ts';

export const PAGES: Readonly<Record<string, Sections>> = {
  '../../test/real-agents/pods/README.md': CAPTURE_SECTIONS,
  '../../test/real-agents/README.md': TRIAL_SECTIONS,
  '../../test/sdk/README.md': SDK_SECTIONS,
  'bounds.md': BOUND_SECTIONS,
  'command-line.md': COMMAND_LINE_SECTIONS,
  'errors.md': { ...ERROR_SECTIONS, ...CLIENT_SECTIONS },
  'metrics.md': METRIC_SECTIONS,
  'modes.md': MODE_SECTIONS,
  'pods.md': POD_SECTIONS,
  'policy.md': { ...POLICY_SECTIONS, ...TOOL_TYPE_SECTIONS },
  'providers.md': PROVIDER_SECTIONS,
  'routes.md': ROUTE_SECTIONS,
};
