/**
 * Measures the p99 latency of small transactions beside heavy work, at the large size. Ten clients on the first two
 * nodes update 100 rows a second, which the heavy work does not change. That work goes through the first node,
 * and the third node is the one that is rebuilt.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { loseDisk, untilHealthy } from '../driver/node-faults.ts';
import { inDatabase, queryNumber, runSql } from '../driver/queries.ts';
import { percentileOf, runBeside } from '../driver/scheduled-latency.ts';
import type { LargeBenchFlags } from '../flags/target-flags.ts';
import { loadPgbench } from '../peers/pgbench.ts';
import type { BenchmarkTarget, Cell, Group, Sample } from '../targets/benchmark-target.ts';
import { limitedTo } from '../targets/benchmark-target.ts';
import {
  BULK_CHANGES,
  INTERFERING_SLICES,
  SMALL_TRANSACTIONS_SLICE,
  sliceOf,
} from './bulk-changes.ts';
import type { Setting } from './large-servers.ts';
import {
  checked,
  costOf,
  runChange,
  scalesOf,
  serversOf,
  settingOf,
  settle,
} from './large-servers.ts';

const EVERY_MS = 100;
/** The index of each client's node. */
const NODES = Array.from({ length: 10 }, (_, i) => i % 2);
const REBUILT_NODE = 3;
const SMALL_UPDATE = {
  name: 'small_update',
  text: 'UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = $1',
};

type Work = (at: Setting) => Promise<Sample>;

export function interferenceTargets(flags: LargeBenchFlags): Group {
  const { small, large: scale } = scalesOf(flags);
  const cellOf = (name: string, work: Work): Cell => ({
    name: `p99, ${name}`,
    measure: async (runner) => {
      const at = await settingOf(runner, flags, 'quorate', scale);
      return settle(at.servers).then(() => work(at));
    },
  });
  const quiet = cellOf('quiet', async (at) => {
    await p99During(at, () => sleep(flags.warmup * 1000));
    return p99During(at, () => sleep(flags.seconds * 1000));
  });
  const during = (name: string, title: string, work: Work): BenchmarkTarget => ({
    name: `p99-${name}`,
    title: `p99 of small transactions during ${title}`,
    peer: 'no other work',
    ours: cellOf(name, work),
    theirs: quiet,
    isPeerFirst: true,
    limits: { bar: 5 },
    unit: 'microseconds',
    needs: ['pgbench'],
  });
  const title = 'elections during the measurements above';
  return [
    ...BULK_CHANGES.map((each, i) =>
      during(each.name, each.title, (at) =>
        runChange(at, each, INTERFERING_SLICES + i, (work) => p99During(at, work)),
      ),
    ),
    during('load', 'a load', async (at) => {
      await runSql(at.target, 'CREATE DATABASE loaded');
      return p99During(at, () => loadPgbench(inDatabase(at.target, 'loaded'), small));
    }),
    during('backup', 'a backup', (at) =>
      p99During(at, () => runSql(at.target, "BACKUP TO 'file:large' WITH (standalone)")),
    ),
    during('rebuild', 'the rebuild of a node', async (at) => {
      const cluster = await at.servers.runner.cluster();
      await loseDisk(cluster, REBUILT_NODE);
      return p99During(at, () => untilHealthy(cluster, REBUILT_NODE));
    }),
    limitedTo(
      1,
      { name: 'elections', title, unit: 'events', limits: { bar: 0 }, needs: ['pgbench'] },
      { measure: (runner) => Promise.resolve({ value: serversOf(runner, flags).elections }) },
    ),
  ];
}

/** Runs the work, and returns the p99 of the small transactions that were due meanwhile. None may be lost. */
async function p99During(at: Setting, work: () => Promise<unknown>): Promise<Sample> {
  const { target, scale } = at;
  const { first, last, rows } = sliceOf(scale, SMALL_TRANSACTIONS_SLICE);
  const sum = `SELECT sum(abalance) FROM pgbench_accounts WHERE aid BETWEEN ${first} AND ${last}`;
  const before = await queryNumber(target, sum);
  let [seconds, elections] = [0, 0];
  const { times, failures } = await runBeside(
    async () => ([, { seconds, elections }] = await costOf(at, work)),
    { target, nodes: NODES, everyMs: EVERY_MS },
    (session, client, i) => {
      const account = first + (((i * NODES.length + client) * 7919) % rows);
      return session.execute(SMALL_UPDATE, [String(account)]);
    },
  );
  const after = before + times.length;
  const isCounted = `SELECT (${sum}) BETWEEN ${after - failures.length} AND ${after}`;
  const details = { seconds, 'median, µs': percentileOf(times, 50), elections };
  const sample = { value: percentileOf(times, 99), failed: failures.length, details };
  return checked(at, sample, 'data after the small transactions', isCounted);
}
