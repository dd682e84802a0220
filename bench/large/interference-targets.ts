/**
 * Measures the p99 latency of small transactions beside heavy work, at the large size. Ten clients on the first two
 * nodes update 100 rows a second, which the heavy work does not change. That work goes through the first node,
 * and the third node is the one that is rebuilt.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../base/assert.ts';
import type { LargeBenchFlags } from '../flags/target-flags.ts';
import { run } from '../backup/backup-jobs.ts';
import { percentileOf, scheduledLatencies } from '../driver/scheduled-latency.ts';
import type { DriverSession, Target } from '../driver/target.ts';
import { loadPgbench, whyNoPgbench } from '../peers/pgbench.ts';
import type { BenchmarkTarget, Cell, Part, Sample } from '../targets/benchmark-target.ts';
import { joined, limitedTo } from '../targets/benchmark-target.ts';
import { SqlFailure } from '../workload.ts';
import type { Slice } from './bulk-changes.ts';
import {
  BULK_CHANGES,
  INTERFERING_SLICES,
  SMALL_TRANSACTIONS_SLICE,
  sliceOf,
  violationsOf,
} from './bulk-changes.ts';
import { LargeServers, scalesOf } from './large-servers.ts';

const EVERY_MS = 100;
const CLIENTS = Array.from({ length: 10 }, (_, i) => i);
const CLIENT_NODES = 2;
const REBUILT_NODE = 3;
const SMALL_UPDATE = {
  name: 'small_update',
  text: 'UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = $1',
};

interface Setting {
  readonly servers: LargeServers;
  readonly target: Target;
  readonly scale: number;
  readonly flags: LargeBenchFlags;
}

interface HeavyWork {
  readonly name: string;
  readonly title: string;
  /** Prepares the work, and returns the part that is measured. */
  readonly prepare: (setting: Setting) => Promise<() => Promise<unknown>>;
  /** A query that must return true afterwards. */
  readonly check?: (setting: Setting) => string;
}

const QUIET: HeavyWork = {
  name: 'quiet',
  title: 'no other work',
  prepare: async (setting) => {
    await besideSmallTransactions(setting, () => sleep(setting.flags.warmup * 1000));
    return () => sleep(setting.flags.seconds * 1000);
  },
};

const HEAVY_WORKS: readonly HeavyWork[] = [
  ...BULK_CHANGES.map(({ name, title, prepare, statement, check }, i): HeavyWork => {
    const sliceIn = ({ scale }: Setting): Slice => sliceOf(scale, INTERFERING_SLICES + i);
    return {
      name,
      title,
      prepare: async (setting) => {
        if (prepare !== undefined) await run(setting.target, prepare(sliceIn(setting)));
        await setting.servers.settle();
        return () => run(setting.target, statement(sliceIn(setting)));
      },
      check: (setting) => check(sliceIn(setting)),
    };
  }),
  {
    name: 'load',
    title: 'a load',
    prepare: async ({ target, flags }) => {
      await run(target, 'CREATE DATABASE loaded');
      const endpoint = { ...must(target.endpoints[0]), database: 'loaded' };
      return () => loadPgbench(endpoint, scalesOf(flags).small);
    },
  },
  {
    name: 'backup',
    title: 'a backup',
    prepare: ({ target }) =>
      Promise.resolve(() => run(target, "BACKUP TO 'file:large' WITH (standalone)")),
  },
  {
    name: 'rebuild',
    title: 'the rebuild of a node',
    prepare: ({ servers }) => servers.loseDisk(REBUILT_NODE),
  },
];

export function interferenceTargets(flags: LargeBenchFlags): Part {
  const scale = scalesOf(flags).large;
  const cellOf = (work: HeavyWork): Cell => ({
    name: `p99, ${work.name}`,
    measure: async (resources) => {
      const servers = LargeServers.of(resources, flags);
      const { target } = await servers.loaded('quorate', scale);
      const setting = { servers, target, scale, flags };
      await servers.settle();
      const sample = await besideSmallTransactions(setting, await work.prepare(setting));
      if (work.check === undefined) return sample;
      const violations = await violationsOf(target, work.title, work.check(setting));
      return { ...sample, violations: [...sample.violations, ...violations] };
    },
  });
  const targetOf = ({ name, title }: HeavyWork): BenchmarkTarget => ({
    name: `p99-${name}`,
    title: `p99 of small transactions during ${title}`,
    peer: QUIET.title,
    ours: `p99, ${name}`,
    theirs: `p99, ${QUIET.name}`,
    limits: { bar: 5 },
    unit: 'microseconds',
    missing: whyNoPgbench,
  });
  const elections = limitedTo(
    1,
    {
      name: 'elections',
      title: 'elections during the measurements above',
      unit: 'events',
      limits: { bar: 0 },
      missing: whyNoPgbench,
    },
    {
      measure: (resources) => {
        const value = LargeServers.of(resources, flags).elections;
        return Promise.resolve({ value, failed: 0, violations: [] });
      },
    },
  );
  const cells = [QUIET, ...HEAVY_WORKS].map(cellOf);
  return joined({ cells, targets: HEAVY_WORKS.map(targetOf) }, elections);
}

/** Runs the work, and returns the p99 of the small transactions that were due meanwhile. None may be lost. */
async function besideSmallTransactions(
  { servers, target, scale }: Setting,
  work: () => Promise<unknown>,
): Promise<Sample> {
  const { first, last, rows } = sliceOf(scale, SMALL_TRANSACTIONS_SLICE);
  const sum = `SELECT sum(abalance) FROM pgbench_accounts WHERE aid BETWEEN ${first} AND ${last}`;
  const before = Number((await run(target, sum))[0]?.[0]);
  const sessions = await Promise.all(
    CLIENTS.map((index) => target.connect(index % CLIENT_NODES, CLIENT_NODES)),
  );
  let endMs = Infinity;
  let failed = 0;
  const client = async (session: DriverSession, index: number): Promise<number[]> => {
    await sleep((index * EVERY_MS) / CLIENTS.length);
    const update = (i: number): Promise<unknown> => {
      const account = first + (((i * CLIENTS.length + index) * 7919) % rows);
      return session.execute(SMALL_UPDATE, [String(account)]).catch((error: unknown) => {
        if (!(error instanceof SqlFailure)) throw error;
        failed++;
      });
    };
    const isOver = (dueMs: number): boolean => dueMs > endMs;
    return scheduledLatencies(EVERY_MS, isOver, update).finally(() => session.close());
  };
  const [{ seconds, elections }, ...each] = await Promise.all([
    servers.costOf('quorate', work).finally(() => (endMs = performance.now())),
    ...sessions.map(client),
  ]);
  const times = each.flat();
  const after = before + times.length;
  const isCounted = `SELECT (${sum}) BETWEEN ${after - failed} AND ${after}`;
  const violations = await violationsOf(target, 'the small transactions', isCounted);
  const details = { seconds, 'median, µs': percentileOf(times, 50), elections };
  return { value: percentileOf(times, 99), failed, violations, details };
}
