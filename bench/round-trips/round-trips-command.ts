/**
 * `npm run bench -- round-trips` counts the round trips between nodes. It shows single statements on a plain table by
 * the ranges that the client's node leads, and the transactions of three applications by the layout of their tables.
 */
import { QuorateError } from '../../base/errors.ts';
import { chosen } from '../chosen.ts';
import { databaseOf } from '../driver/database.ts';
import type { RoundTripsFlags } from '../flags/simulation-flags.ts';
import type { Layout } from '../layouts/layouts.ts';
import { LAYOUTS, REPLICAS, rangesOf, setReplicas, spreadLeaders } from '../layouts/layouts.ts';
import type { Schema, Transaction } from '../layouts/schema.ts';
import { loadSchema } from '../layouts/schema.ts';
import { withRunner } from '../runner.ts';
import { meanOf } from '../statistics.ts';
import { aligned, print } from '../table.ts';
import { SCHEMAS, SETTLE_MS, connectRunner } from './by-layout.ts';
import type { Costs } from './by-leader.ts';
import { PLACES, SCHEMA_CHANGES, TRANSACTIONS, measureRoundTrips } from './by-leader.ts';
import { SIMULATED_RTT_MS, placesOf, simulateLayout } from './simulated-layout.ts';

/** The simulated one-way latencies between nodes, for the plain table. */
const ONE_WAYS_MS = [1, 10, 50];
const REAL_RTT_MS = 100;
const PLAIN = { name: 'plain' };
/** With these flags, the nodes do not split ranges, and do not bring the leaders of related ranges together. */
const FIXED_LAYOUT = ['--auto-split', 'off', '--shortcuts-off', 'gathered-leaders'];
const HEADER = ['transaction', 'name', 'round trips', 'by gateway'];

type Print = (
  schema: Schema,
  layout: Layout,
  flags: RoundTripsFlags,
  transactions: readonly Transaction[],
) => Promise<void>;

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
      await (flags.processes ? printReal : printSimulated)(schema, layout, flags, transactions);
    }
  }
  return 0;
}

async function printPlainTable(): Promise<void> {
  const measured: Costs[] = [];
  for (const oneWayMs of ONE_WAYS_MS)
    measured.push(await measureRoundTrips([...TRANSACTIONS, SCHEMA_CHANGES], oneWayMs));
  const header = ['statement', 'trips', ...ONE_WAYS_MS.map((ms) => `${ms} ms one way`)];
  for (const [i, place] of PLACES.entries()) {
    const rows = [...(measured[0]?.keys() ?? [])].map((name) => {
      const times = measured.map((costs) => costs.get(name)?.[i] ?? 0);
      const trips = (times.at(-1) ?? 0) / (2 * (ONE_WAYS_MS.at(-1) ?? 1));
      return [name, trips.toFixed(0), ...times.map((ms) => `${ms.toFixed(0)} ms`)];
    });
    print(`the client's node leads ${place.name}\n${aligned([header, ...rows])}`);
  }
}

function rowOf({ title, name }: Transaction, trips: readonly number[]): string[] {
  return [title, name, meanOf(trips).toFixed(1), trips.map((mean) => mean.toFixed(1)).join(' ')];
}

const printSimulated: Print = async (schema, layout, { rtt, trace: gateway }, transactions) => {
  const simulated = await simulateLayout(schema, layout, rtt ?? SIMULATED_RTT_MS);
  if (gateway !== undefined)
    print(aligned([['table', 'ranges with their leaders and replicas'], ...simulated.tables]));
  const rows = [[...HEADER, 'messages', 'log entries', 'syncs']];
  for (const transaction of transactions) {
    const { trips, work, messagesByType } = await simulated.measure(transaction);
    rows.push([...rowOf(transaction, trips), ...Object.values(work).map((n) => n.toFixed(1))]);
    if (gateway === undefined) continue;
    for (const trace of await simulated.trace(transaction, gateway))
      print(`${transaction.title} through node ${gateway}: ${trace}`);
    const types = messagesByType.filter(([, mean]) => mean >= 0.05).sort(([, a], [, b]) => b - a);
    const means = types.map(([type, mean]) => `${mean.toFixed(1)} ${type}`);
    print(`mean messages: ${means.join(', ') || 'none'}\n`);
  }
  print(aligned(rows));
};

/** Measures on real processes, which delay the messages between them. */
const printReal: Print = (schema, { nodes, isSplit }, flags, transactions) => {
  const rttMs = flags.rtt ?? REAL_RTT_MS;
  return withRunner({ ...flags, rtt: String(rttMs) }, async (servers) => {
    // Nodes beyond the first three join later, because a new cluster has as many replicas as founding members.
    const cluster = await servers.cluster({ nodes: REPLICAS, flags: FIXED_LAYOUT });
    for (let count = REPLICAS; count < nodes; count++) await cluster.addNode();
    const database = databaseOf(cluster.target);
    const admin = await database.connect(0);
    await loadSchema(admin.sql, schema, isSplit);
    // Balancing would take minutes, because a range rests after each move. A change of the replica count takes effect
    // at once and prefers the same nodes, so the count is raised and then lowered again.
    if (nodes > REPLICAS && (await rangesOf(admin.sql)).length > 1) {
      await setReplicas(database, admin.sql, 5);
      await spreadLeaders(database, admin.sql, nodes);
      await setReplicas(database, admin.sql, REPLICAS);
    }
    await spreadLeaders(database, admin.sql, nodes);
    const before = await placesOf(admin.sql);
    // CPU and disk times only add to a duration, and reach a quarter of a round trip over many steps.
    const runner = await connectRunner(database, schema, { nodes, rttMs, rounding: 0.1 });
    await database.sleep(SETTLE_MS);
    const rows = [HEADER];
    for (const transaction of transactions) {
      await runner.warmUp(transaction);
      rows.push(rowOf(transaction, await runner.measure(transaction)));
    }
    print(aligned(rows));
    const moved = (await placesOf(admin.sql)).filter((place) => !before.includes(place));
    if (moved.length > 0) print(`${moved.length} ranges moved during the measurement\n`);
    runner.close();
    admin.close();
  });
};
