/**
 * Multiplexes several clients over shared connections. A client's call is pipelined after the other clients' calls
 * without waiting for their responses. Each call has its own Sync and is its own transaction.
 *
 * This works only for workloads whose operations are single calls, because an open transaction would be shared by all
 * clients of the connection.
 */
import { QuorateError } from '../../base/errors.ts';
import type { DriverSession } from './target.ts';

type Connect = (index: number) => Promise<DriverSession>;

/**
 * Returns a function that assigns `count` connections to clients round-robin. Each is opened on first use, and reopened
 * if it is lost. Closing a session closes it for all its clients.
 */
export function sharedSessions(count: number, connect: Connect): Connect {
  const sessions: (Promise<DriverSession> | undefined)[] = [];
  // The clients of a connection wait for each other here, so that they share one attempt to open it.
  const reuseOrOpen = async (index: number): Promise<DriverSession> => {
    const session = await sessions[index];
    if (session?.isClosed === false) return session;
    return Object.assign(await connect(index), { query: refused, copyIn: refused });
  };
  return (client) => {
    const index = client % count;
    const opening = (sessions[index] = reuseOrOpen(index));
    return opening.catch((error: unknown) => {
      if (sessions[index] === opening) sessions[index] = undefined;
      throw error;
    });
  };
}

function refused(): Promise<never> {
  const why =
    'this workload needs several calls per operation, so its clients cannot share connections; omit --connections';
  return Promise.reject(new QuorateError('config', why));
}
