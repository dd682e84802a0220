/**
 * A minimal HTTP client for querying a running node, used by `quorate status` and the supervisor. It avoids `fetch`,
 * which takes 0.2 s of CPU time to load and would slow down nodes that are starting on the same machine.
 */
import http from 'node:http';
import { withoutNodeAdvice } from '../../base/env/node/net/node-advice.ts';
import { NO_RESPONSE } from './status.ts';
import type { NodeStatus } from './status.ts';

export interface HttpAddress {
  readonly host: string;
  readonly httpPort: number;
  /**
   * TLS options, or absent for plain HTTP. Without `ca`, the default certificate authorities of Node.js are trusted.
   */
  readonly https?: { readonly ca: string | undefined } | undefined;
  /** Credentials for HTTP basic authentication. A node does not require them from its own machine. */
  readonly login?: { readonly user: string; readonly password: string } | undefined;
}

export interface NodeAnswer {
  readonly isOk: boolean;
  readonly text: string;
}

const ANSWER_MAX_MS = 3000;

/**
 * Sends a GET request to a node. If no complete response arrives in time, resolves with `isOk` false and an explanatory
 * text.
 */
export async function queryNode(
  address: HttpAddress,
  path: string,
  timeoutMs = ANSWER_MAX_MS,
): Promise<NodeAnswer> {
  const { host, httpPort: port, https, login } = address;
  const options = {
    host,
    port,
    path,
    agent: false,
    signal: AbortSignal.timeout(timeoutMs),
    ...(login === undefined ? {} : { auth: `${login.user}:${login.password}` }),
  };
  // Import `node:https` only when it is needed, because it is also slow to load.
  const get = https === undefined ? http.get : (await import('node:https')).get;
  return new Promise((resolve) => {
    const fail = ({ message }: Error): void =>
      resolve({
        isOk: false,
        text: https === undefined ? NO_RESPONSE : `${NO_RESPONSE}: ${withoutNodeAdvice(message)}`,
      });
    const take = (response: http.IncomingMessage): void => {
      let text = '';
      response.setEncoding('utf8');
      response.on('data', (part: string) => (text += part));
      response.on('end', () => resolve({ isOk: response.statusCode === 200, text }));
      response.on('error', fail);
    };
    get({ ...options, ...https }, take).on('error', fail);
  });
}

export interface StatusAnswer {
  readonly status?: NodeStatus;
  /** A human-readable reason why there is no status. */
  readonly problem?: string;
}

export async function queryStatus(address: HttpAddress): Promise<StatusAnswer> {
  const { isOk, text } = await queryNode(address, '/status');
  // Another program may be listening on the port, so accept only a short printable message.
  if (!isOk) return { problem: /^[\x20-\x7e]{1,300}/.exec(text)?.[0] ?? NO_RESPONSE };
  try {
    return { status: JSON.parse(text) as NodeStatus };
  } catch {
    return { problem: 'is not a Quorate node: another program is listening on this port' };
  }
}
