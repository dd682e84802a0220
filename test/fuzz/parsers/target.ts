/** What a parser fuzzer is, and the server that the fuzzers send their input to. */
import { WireClient } from '../../../src/client/wire-client.ts';
import type { Random } from '../../../src/env/env.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

/** Runs one input. `work` rejects if the input gave neither a result nor a coded error. */
export type Attempt = (input: string, work: () => Promise<unknown>) => Promise<void>;

/** Runs one round of inputs. A round depends on `random` only, so it can be repeated alone. */
export type Target = (random: Random, attempt: Attempt) => Promise<void>;

/** A changed number can ask for any amount of honest work. A statement has to notice this timeout. */
const LIMITED = { statement_timeout: '500' };

export interface Clients {
  readonly server: LocalServer;
  /** For statements that must succeed, however busy the machine is. */
  readonly owner: WireClient;
  /** For damaged input. It has a statement timeout. */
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

/** The answer, or undefined for an error with a proper SQLSTATE. Other errors are thrown. */
export async function orRefused<T>(answer: Promise<T>): Promise<T | undefined> {
  try {
    return await answer;
  } catch (error) {
    const { code = '', severity } = error as { code?: string; severity?: string };
    if (severity === undefined || code.startsWith('XX')) throw error;
    return undefined;
  }
}
