// A test agent built on the official A2A SDK's server. It supports both bindings in both protocol versions.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type RequestListener } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { AgentCard, Message, Task, TaskStatusUpdateEvent } from '@a2a-js/sdk';
import {
  AgentEvent,
  type AgentExecutor,
  DefaultRequestHandler,
  InMemoryTaskStore,
  STATE_HEADERS_KEY,
} from '@a2a-js/sdk/server';
import { agentCardHandler, jsonRpcHandler, restHandler, UserBuilder } from '@a2a-js/sdk/server/express';
import { onTestFinished } from 'vitest';

/** A peer dependency of the SDK, without type declarations. */
const express: () => RequestListener & { use(path: string, handler: unknown): void } = createRequire(
  import.meta.resolve('@a2a-js/sdk'),
)('express');

/** One message that the agent works on. */
export type Job = {
  readonly text: string;
  readonly taskId: string;
  readonly headers: IncomingHttpHeaders;
  /** Ends the work with this state, such as COMPLETED. */
  end(state: string): void;
  isCancelled: boolean;
};

export type AgentOptions = {
  /** Produces the agent's response. If omitted, each message starts a task that runs until the test ends it. */
  readonly reply?: (job: Job) => Promise<string>;
  readonly ignoresCancellations?: boolean;
  readonly version?: '1.0' | '0.3';
};

export type Agent = {
  readonly url: string;
  readonly jobs: readonly Job[];
  /** The method and path of each request. */
  readonly requests: readonly string[];
  /** Forgets all tasks, as a restart does. */
  forget(): void;
};

/** Starts an agent that stops when the test ends. */
export async function startAgent(options: AgentOptions = {}): Promise<Agent> {
  const jobs: Job[] = [];
  const requests: string[] = [];
  const server = createServer((request, response) => {
    requests.push(`${request.method} ${request.url}`);
    app(request, response);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  let app = createApp(url, options, jobs);
  const forget = (): void => {
    app = createApp(url, options, jobs);
  };
  return { url, jobs, requests, forget };
}

function createApp(url: string, options: AgentOptions, jobs: Job[]): RequestListener {
  const { version: protocolVersion = '1.0' } = options;
  const card = AgentCard.fromJSON({
    name: 'researcher',
    description: 'Finds things out.',
    version: '1',
    capabilities: { streaming: true, extendedAgentCard: true },
    supportedInterfaces: [
      { url: `${url}/rpc`, protocolBinding: 'JSONRPC', protocolVersion },
      { url: `${url}/rest`, protocolBinding: 'HTTP+JSON', protocolVersion },
    ],
  });
  const requestHandler = new DefaultRequestHandler(
    card,
    new InMemoryTaskStore(),
    createExecutor(options, jobs),
    undefined,
    undefined,
    undefined,
    async () => card,
  );
  const legacyCompat = { enabled: protocolVersion === '0.3' };
  const handling = { requestHandler, userBuilder: UserBuilder.noAuthentication, legacyCompat };
  const app = express();
  app.use(
    '/.well-known/agent-card.json',
    agentCardHandler({ agentCardProvider: requestHandler, legacyCompat }),
  );
  app.use('/rpc', jsonRpcHandler(handling));
  app.use('/rest', restHandler(handling));
  return app;
}

function createExecutor({ reply, ignoresCancellations }: AgentOptions, jobs: Job[]): AgentExecutor {
  return {
    execute: async ({ taskId, contextId, userMessage, context }, bus) => {
      const text = String(userMessage.parts[0]?.content?.value);
      const headers = context.state.get(STATE_HEADERS_KEY) as IncomingHttpHeaders;
      const state = await new Promise<string>((end) => {
        const job = { text, taskId, headers, end, isCancelled: false };
        jobs.push(job);
        const status = { state: 'TASK_STATE_WORKING' };
        if (reply === undefined)
          bus.publish(AgentEvent.task(Task.fromJSON({ id: taskId, contextId, status })));
        else void reply(job).catch(String).then(end);
      });
      const status = { state: `TASK_STATE_${state}` };
      const message = { messageId: randomUUID(), contextId, role: 'ROLE_AGENT', parts: [{ text: state }] };
      bus.publish(
        reply === undefined
          ? AgentEvent.statusUpdate(TaskStatusUpdateEvent.fromJSON({ taskId, contextId, status }))
          : AgentEvent.message(Message.fromJSON(message)),
      );
      bus.finished();
    },
    cancelTask: async (taskId) => {
      for (const job of jobs.filter((each) => each.taskId === taskId)) {
        job.isCancelled = true;
        if (ignoresCancellations) throw new Error('not now');
        job.end('CANCELED');
      }
    },
  };
}
