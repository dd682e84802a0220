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
const SETTINGS = { statement_timeout: '500' };

export function connect(
  { port }: LocalServer,
  settings: Record<string, string> = SETTINGS,
): Promise<WireClient> {
  const login = { host: '127.0.0.1', port, user: 'quorate', database: 'quorate' };
  return WireClient.connect({ ...login, settings });
}

/** Runs `work` with an empty database. */
export async function withServer(
  work: (client: WireClient, server: LocalServer) => Promise<void>,
): Promise<void> {
  const server = await startLocalServer();
  const client = await connect(server);
  try {
    await work(client, server);
  } finally {
    client.destroy();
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
