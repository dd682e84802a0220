/**
 * A minimal HTTP client for querying a running node, used by `quorate status` and the supervisor. It avoids `fetch`,
 * which takes 0.2 s of CPU time to load and would slow down nodes that are starting on the same machine.
 */
import http from 'node:http';
import { withoutNodeAdvice } from '../../../base/env/node/net/node-advice.ts';
import { CONSOLE_PORT_TEXT, NO_RESPONSE } from './status.ts';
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
  /** See `QueriedNode.isFrozen`. */
  readonly isFrozen?: boolean;
  /** Absent if there was no HTTP response. */
  readonly response?: {
    readonly status: number;
    readonly type: string;
    readonly headers: http.IncomingHttpHeaders;
  };
}

const ANSWER_MAX_MS = 3000;
/** A node waits three seconds for its peers. */
const PEERS_ANSWER_MAX_MS = 6000;
/** Another program on the port may send a response without an end. */
const ANSWER_LENGTH_MAX = 64 * 2 ** 20;
/** A node explains in plain text why it sends one of these statuses. */
const REFUSALS: readonly number[] = [400, 401, 403, 500, 503];

function wrongPort(reason: string): string {
  return `is not the HTTP port of a Quorate node (${reason}): use the port set by --http-port (7480 by default)`;
}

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
    let isConnected = false;
    const fail = ({ message, code }: NodeJS.ErrnoException): void => {
      const reason = https === undefined ? '' : `: ${withoutNodeAdvice(message)}`;
      const isOtherProtocol = code?.startsWith('HPE_') === true;
      resolve({
        isOk: false,
        text: isOtherProtocol ? wrongPort('it does not speak HTTP') : NO_RESPONSE + reason,
        ...(isConnected && options.signal.aborted && { isFrozen: true }),
      });
    };
    const take = (response: http.IncomingMessage): void => {
      let text = '';
      response.setEncoding('utf8');
      response.on('data', (part: string) => {
        text += part;
        if (text.length <= ANSWER_LENGTH_MAX) return;
        resolve({ isOk: false, text: wrongPort('its response is too long') });
        response.destroy();
      });
      response.on('end', () => {
        const { statusCode: status = 0, headers } = response;
        const type = headers['content-type'] ?? '';
        resolve({ isOk: status === 200, text, response: { status, type, headers } });
      });
      response.on('error', fail);
    };
    get({ ...options, ...https }, take)
      .on('error', fail)
      .on('socket', (socket) => socket.once('connect', () => (isConnected = true)));
  });
}

export interface StatusAnswer {
  readonly status?: NodeStatus;
  /** A human-readable reason why there is no status. */
  readonly problem?: string;
  readonly isFrozen?: boolean;
}

export async function queryStatus(address: HttpAddress): Promise<StatusAnswer> {
  const { isOk, text, response, isFrozen } = await queryNode(address, '/status');
  if (isOk) {
    const status = parsed(text);
    return isStatus(status) ? { status } : { problem: wrongPort('another program answers') };
  }
  // Another program may be listening on the port, so accept only a short printable message.
  const [message] = /^[\x20-\x7e]{1,300}/.exec(text) ?? [];
  if (response === undefined)
    return { problem: message ?? NO_RESPONSE, ...(isFrozen === true && { isFrozen }) };
  const isRefusal = REFUSALS.includes(response.status) && response.type.startsWith('text/plain');
  if (isRefusal && message !== undefined) return { problem: message };
  const isConsole = message === CONSOLE_PORT_TEXT;
  return { problem: isConsole ? message : wrongPort(`/status returns ${response.status}`) };
}

/** Returns the statuses that a node gets from its peers. A node before version 9 returns none. */
export async function queryPeerStatuses(address: HttpAddress): Promise<readonly NodeStatus[]> {
  const { isOk, text } = await queryNode(address, '/peer-status', PEERS_ANSWER_MAX_MS);
  const statuses = isOk ? parsed(text) : undefined;
  return Array.isArray(statuses) ? statuses.filter(isStatus) : [];
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function isStatus(value: unknown): value is NodeStatus {
  const { nodeId, ranges, peers } = (value ?? {}) as Partial<NodeStatus>;
  return typeof nodeId === 'number' && Array.isArray(ranges) && Array.isArray(peers);
}
