// Selects a Bedrock endpoint by the last segment of the path. This file is loaded lazily, on the first call to one of
// these endpoints.

import type { Endpoint } from '../protocol.ts';
import { converse } from './converse/endpoint.ts';
import { invoke } from './invoke/endpoint.ts';

/** `action` is converse, converse-stream, invoke or invoke-with-response-stream. */
export function endpointOf(model: string, action: string): Endpoint {
  return (action.startsWith('converse') ? converse : invoke)(model, action.endsWith('stream'));
}
