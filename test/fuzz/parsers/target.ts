/** The interface of a parser fuzzer, and the server to which the fuzzers send their input. */
import { WireClient } from '../../../src/app/client/wire-client.ts';
import type { Random } from '../../../base/env/env.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

/** Runs one input. `work` rejects if the input produced neither a result nor an error with a proper code. */
export type Attempt = (input: string, work: () => Promise<unknown>) => Promise<void>;

/** Runs one round of inputs. A round depends only on `random`, so it can be replayed on its own. */
export type Target = (random: Random, attempt: Attempt) => Promise<void>;

/**
 * A mutated number can request any amount of legitimate work, so statements run with a timeout, which they must honor.
 */
const LIMITED = { statement_timeout: '500' };

export interface Clients {
  readonly server: LocalServer;
  /** A client without a timeout, for statements that must succeed however busy the machine is. */
  readonly owner: WireClient;
  /** A client with a statement timeout, for damaged input. */
  readonly limited: WireClient;
}

export function connect(
  { port }: LocalServer,
  settings: Record<string, string> = {},
): Promise<WireClient> {
  const login = { host: '127.0.0.1', port, user: 'quorate', database: 'quorate' };
  return WireClient.connect({ ...login, settings });
}

/** Runs `work` with an empty database. */
export async function withServer(work: (clients: Clients) => Promise<void>): Promise<void> {
  const server = await startLocalServer();
  const owner = await connect(server);
  const limited = await connect(server, LIMITED);
  try {
    await work({ server, owner, limited });
  } finally {
    owner.destroy();
    limited.destroy();
    await server.close();
  }
}

/**
 * Returns the result, or undefined if the server reports an error with a proper SQLSTATE. Rethrows internal and
 * connection errors.
 */
export async function orRefused<T>(answer: Promise<T>): Promise<T | undefined> {
  try {
    return await answer;
  } catch (error) {
    const { code = '', severity } = error as { code?: string; severity?: string };
    if (severity === undefined || code.startsWith('XX')) throw error;
    return undefined;
  }
}
