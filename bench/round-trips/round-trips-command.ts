/**
 * `quorate bench round-trips` counts the round trips between nodes. It shows single statements on a plain table by the
 * ranges that the client's node leads, and the transactions of three applications by the layout of their tables.
 */
import { QuorateError } from '../../base/errors.ts';
import { chosen } from '../chosen.ts';
import type { RoundTripsFlags } from '../flags/simulation-flags.ts';
import type { Layout } from '../layouts/layouts.ts';
import { LAYOUTS } from '../layouts/layouts.ts';
import type { Schema, Transaction } from '../layouts/schema.ts';
import { print } from '../table.ts';
import { SCHEMAS } from './by-layout.ts';
import type { Costs } from './by-leader.ts';
import { PLACES, measureRoundTrips } from './by-leader.ts';
import { measureOnProcesses } from './real-layout.ts';
import {
  formatCounts,
  formatMessageTypes,
  formatPlace,
  formatRanges,
  formatTrace,
} from './report.ts';
import type { Counts } from './simulated-layout.ts';
import { SIMULATED_RTT_MS, SimulatedLayout } from './simulated-layout.ts';
import { SCHEMA_CHANGES, TRANSACTIONS } from './statements.ts';

/** The simulated one-way latencies between nodes, for the plain table. */
const ONE_WAYS_MS = [1, 10, 50];
const REAL_RTT_MS = 100;
const PLAIN = { name: 'plain' };

export async function runRoundTripsCommand(flags: RoundTripsFlags): Promise<number> {
  const named = chosen('--schema', flags.schema, [PLAIN, ...SCHEMAS]);
  const schemas = SCHEMAS.filter((schema) => named.includes(schema));
  const layouts = chosen('--layout', flags.layout, LAYOUTS);
  const offered = schemas.flatMap(({ transactions }) => transactions);
  const wanted = chosen('--only', flags.only, offered);
  const { trace: gateway } = flags;
  const small = layouts.find(({ nodes }) => nodes < (gateway ?? 0));
  if (small !== undefined)
    throw new QuorateError('config', `the layout ${small.name} has no node ${gateway} to trace`);
  const isNarrowed =
    flags.processes || [flags.layout, flags.only, gateway].some((flag) => flag !== undefined);
  if (flags.processes && gateway !== undefined)
    throw new QuorateError('config', '--trace needs the simulator: omit --processes');
  if (isNarrowed && schemas.length === 0)
    throw new QuorateError('config', 'the schema plain takes no other flags');
  if (named.includes(PLAIN) && !isNarrowed) await printPlainTable();
  for (const schema of schemas) {
    const transactions = schema.transactions.filter((each) => wanted.includes(each));
    if (transactions.length === 0) continue;
    for (const layout of layouts) {
      print(`${schema.name}: ${layout.title}`);
      await (flags.processes ? printReal : printSimulated)(schema, layout, transactions, flags);
    }
  }
  return 0;
}

async function printPlainTable(): Promise<void> {
  const measured: Costs[] = [];
  for (const oneWayMs of ONE_WAYS_MS) {
    measured.push(await measureRoundTrips([...TRANSACTIONS, SCHEMA_CHANGES], oneWayMs));
  }
  for (const [place, { name }] of PLACES.entries())
    print(formatPlace(name, place, measured, ONE_WAYS_MS));
}

async function printSimulated(
  schema: Schema,
  layout: Layout,
  transactions: readonly Transaction[],
  { rtt: rttMs = SIMULATED_RTT_MS, trace: gateway }: RoundTripsFlags,
): Promise<void> {
  const simulated = await SimulatedLayout.start(schema, layout, rttMs);
  if (gateway !== undefined) print(formatRanges(simulated.tables));
  const counts = new Map<Transaction, Counts>();
  for (const transaction of transactions) {
    const measured = await simulated.measure(transaction);
    counts.set(transaction, measured);
    if (gateway === undefined) continue;
    for (const trace of await simulated.trace(transaction, gateway))
      print(`${transaction.title} through node ${gateway}: ${formatTrace(trace, rttMs)}`);
    print(formatMessageTypes(measured));
  }
  print(formatCounts(counts));
}

async function printReal(
  schema: Schema,
  layout: Layout,
  transactions: readonly Transaction[],
  flags: RoundTripsFlags,
): Promise<void> {
  const rttMs = flags.rtt ?? REAL_RTT_MS;
  const measured = await measureOnProcesses(schema, layout, transactions, rttMs, flags);
  const { counts, movedRanges } = measured;
  print(formatCounts(counts));
  if (movedRanges > 0) print(`${movedRanges} ranges moved during the measurement\n`);
}
