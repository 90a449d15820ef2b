// The tool that tests call.

import { CallKind } from '../../../../proto/gen/flyball/v1/call_pb.ts';

/** A call of the tool `send_email`. */
export const TOOL = { kind: CallKind.TOOL, tool: 'send_email' } as const;
