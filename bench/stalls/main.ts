/**
 * Measures how long heavy statements block a node's event loop (Linux only):
 *
 *   node dist/bench/stalls/main.js SQL_PORT NODE_PID [PATTERN]
 *
 * While a statement runs, a second connection sends empty queries. The CPU time that the node's main thread uses between
 * two answers is one stall, so the result does not depend on the machine's load. Exits with 1 if a stall is too long.
 */
import fs from 'node:fs';
import process from 'node:process';
import { setTimeout } from 'node:timers/promises';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { startTable } from '../table.ts';
import { HEAVY_STATEMENTS, SETUP } from './statements.ts';

const STALL_MS_MAX = 100;
/** Pause between two empty queries. A stall can be overestimated by this much. */
const PAUSE_MS = 5;

const [port = '', pid = '', pattern = ''] = process.argv.slice(2);

function connect(): Promise<WireClient> {
  return WireClient.connect({
    host: '127.0.0.1',
    port: Number(port),
    user: 'quorate',
    database: 'quorate',
  });
}

function threadCpuMs(): number {
  return Number.parseInt(fs.readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'latin1')) / 1e6;
}

async function longestStallMs(witness: WireClient, isRunning: () => boolean): Promise<number> {
  let longest = 0;
  for (let before = threadCpuMs(); isRunning();) {
    await setTimeout(PAUSE_MS);
    await witness.query('');
    const after = threadCpuMs();
    longest = Math.max(longest, after - before);
    before = after;
  }
  return longest;
}

const [client, witness] = [await connect(), await connect()];
for (const sql of SETUP) await client.query(sql);
const printRow = startTable(['stall ms', 'total ms', 'statement, and its error if any']);
for (const [name, sql] of Object.entries(HEAVY_STATEMENTS)) {
  if (!new RegExp(pattern).test(name)) continue;
  const startMs = threadCpuMs();
  let failure: string | undefined;
  const running = client.query(sql).then(
    () => (failure = ''),
    (error: unknown) => (failure = `  (${(error as Error).message.slice(0, 60)})`),
  );
  const stallMs = await longestStallMs(witness, () => failure === undefined);
  const columns = [stallMs, threadCpuMs() - startMs].map((ms) => ms.toFixed(0));
  printRow([...columns, `${name}${await running}`]);
  if (stallMs > STALL_MS_MAX) process.exitCode = 1;
}
client.close();
witness.close();
