/** Shared by the commands that act as SQL clients: connecting to a node, and formatting the errors that it returns. */
import process from 'node:process';
import { parseConnectionUrl } from '../../app/client/connection-url.ts';
import { WireClient } from '../../app/client/wire-client.ts';
import { ConfigError } from '../../app/node/config.ts';

/** Connects to a node. The password comes from the URL or from `PGPASSWORD`. */
export async function connectTo(url: string): Promise<WireClient> {
  const options = parseConnectionUrl(url, process.env.PGPASSWORD);
  try {
    return await WireClient.connect({ ...options, timeoutMs: 10_000 });
  } catch (error) {
    throw new ConfigError(
      `cannot connect to ${options.host}:${options.port}: ${describeError(error)}`,
    );
  }
}

/** Formats an error like psql: severity, message, SQLSTATE, detail and hint. */
export function describeError(error: unknown): string {
  const fields = error as {
    severity?: string;
    message?: string;
    code?: string;
    detail?: string;
    hint?: string;
  };
  const code = fields.code === undefined ? '' : ` (${fields.code})`;
  const lines = [`${fields.severity ?? 'ERROR'}:  ${fields.message ?? String(error)}${code}`];
  if (fields.detail !== undefined) lines.push(`DETAIL:  ${fields.detail}`);
  if (fields.hint !== undefined) lines.push(`HINT:  ${fields.hint}`);
  return lines.join('\n');
}
