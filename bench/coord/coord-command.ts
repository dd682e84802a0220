/**
 * `quorate bench coord` compares Quorate's keys, watches, locks and leases with etcd's, and checks them against their
 * benchmark targets. All cells form one group, so that both clusters stay warm.
 */
import type { CoordBenchFlags } from '../flags/target-flags.ts';
import type { BenchmarkTarget, Cell, Group, Heading } from '../targets/benchmark-target.ts';
import { limitedTo } from '../targets/benchmark-target.ts';
import { runAndReport } from '../targets/run-and-report.ts';
import type { Coordinator } from './coordinator.ts';
import { EtcdCoordinator, RecipeCoordinator } from './etcd-coordinator.ts';
import { measureKeyRate } from './key-rates.ts';
import { measureLeaseExpiry } from './lease-expiry.ts';
import { measureLockRate } from './lock-rates.ts';
import type { Measurement, Side } from './sides.ts';
import { etcdApiSides, measureOn, sqlSide } from './sides.ts';
import type { WatchShape } from './watch-latency.ts';
import { measureWatchLatency } from './watch-latency.ts';
import type { Trial } from './window.ts';

/** Later windows only need to open their connections and fill their queues. */
const LATER_WARM_UP_SECONDS = 0.25;
/** Comparisons without a target get this share of the time, which keeps the whole run short. */
const UNTARGETED_SHARE = 0.5;
const LEASE_DELAY_MAX_MS = 500;

const ONE_WATCHER = { watchers: 1, keys: 1, connections: 1, writesPerSecond: 200, percentile: 50 };
const MANY_WATCHERS = {
  watchers: 1000,
  connections: 10,
  placement: 'spread',
  writesPerSecond: 100,
  percentile: 99,
} as const;

export function runCoordCommand(flags: CoordBenchFlags, args: readonly string[]): Promise<number> {
  const group = [keyTargets, watchTargets, lockTargets, leaseTargets].flatMap((of) => of(flags));
  return runAndReport([group], flags, ['bench', 'coord', ...args]);
}

export function keyTargets(flags: CoordBenchFlags): Group {
  const sides = etcdApiSides(flags, EtcdCoordinator);
  return (['put', 'get'] as const).flatMap((operation) =>
    (['leader', 'spread'] as const).map((placement) => {
      const isAtLeader = placement === 'leader';
      const name = `${operation}-${placement}`;
      const title = `${operation}, 64 clients at ${isAtLeader ? 'the leader' : 'all members'}`;
      const limits = isAtLeader ? { bar: 1.5 } : undefined;
      const run = (trial: Trial<EtcdCoordinator>) => measureKeyRate(trial, operation, placement);
      return compared({ name, title, unit: 'per second', limits }, sides, { data: 'keys', run });
    }),
  );
}

function watchTargets(flags: CoordBenchFlags): Group {
  const sides = etcdApiSides<Coordinator>(flags, EtcdCoordinator);
  const unit = 'microseconds';
  const watching = (shape: WatchShape): Measurement => ({
    data: 'keys',
    run: (trial) => measureWatchLatency(trial, shape),
  });
  const single = (['leader', 'follower'] as const).flatMap((placement) => {
    const title = `write to event, ${placement}, median`;
    const heading: Heading = { name: `watch-${placement}`, title, unit, limits: { bar: 1.25 } };
    return inBothInterfaces(flags, heading, watching({ ...ONE_WATCHER, placement }));
  });
  const fanOut = (name: string, title: string, keys: number): BenchmarkTarget =>
    compared(
      { name, title, unit, limits: { bar: 1 } },
      sides,
      watching({ ...MANY_WATCHERS, keys }),
    );
  return [
    ...single,
    compared(
      { name: 'watch-forwarded', title: 'write to event, both at a follower, median', unit },
      sides,
      watching({ ...ONE_WATCHER, placement: 'follower', writesAtFollower: true }),
    ),
    fanOut('fanout-shared', '1,000 watchers of one key, p99', 1),
    fanOut('fanout-separate', '1,000 watchers of 1,000 keys, p99', MANY_WATCHERS.watchers),
  ];
}

function lockTargets(flags: CoordBenchFlags): Group {
  const unit = 'per second';
  const locking = (contenders: number): Measurement => ({
    data: 'locks',
    run: (trial) => measureLockRate(trial, contenders),
  });
  const service = [4, 64].flatMap((count) => {
    const title = `lock hand-overs, ${count} contenders`;
    const heading: Heading = { name: `lock-c${count}`, title, unit, limits: { bar: 1 } };
    return inBothInterfaces(flags, heading, locking(count));
  });
  const recipe = compared(
    { name: 'lock-recipe', title: 'client-side lock, 4 contenders', unit },
    etcdApiSides<Coordinator>(flags, RecipeCoordinator),
    locking(4),
  );
  return [...service, recipe];
}

/** The target is about the worst lease, so each side is measured once and no median hides a late expiry. */
function leaseTargets(flags: CoordBenchFlags): Group {
  const [quorate, etcd] = etcdApiSides(flags, EtcdCoordinator);
  const cell = (side: Side): Cell => ({
    ...cellOf('lease', side, { data: 'keys', run: measureLeaseExpiry }, 1),
    phase: 1,
    isMeasuredOnce: true,
  });
  const title = 'latest lease expiry after TTL / 0.9';
  const heading: Heading = { name: 'lease-quorate', title, unit: 'milliseconds' };
  const limited = limitedTo(LEASE_DELAY_MAX_MS, { ...heading, limits: { bar: 1 } }, cell(quorate));
  const beside = { ...heading, peer: 'etcd', needs: ['etcd'], theirs: cell(etcd) };
  const inSql = cell(sqlSide(flags, 'bench_leased'));
  return [
    limited,
    { ...beside, name: 'lease-etcd', ours: limited.ours },
    { ...beside, name: 'sql-lease', title: `SQL: ${title}`, ours: inSql },
  ];
}

function compared<C extends Coordinator>(
  heading: Heading,
  [quorate, etcd]: readonly [Side<C>, Side<C>],
  measurement: Measurement<C>,
): BenchmarkTarget {
  const share = heading.limits === undefined ? UNTARGETED_SHARE : 1;
  const ours = cellOf(heading.name, quorate, measurement, share);
  const theirs = cellOf(heading.name, etcd, measurement, share);
  return { ...heading, peer: 'etcd', needs: ['etcd'], ours, theirs };
}

/** Compares etcd with Quorate's etcd port, and then with its SQL interface, which has no limits. */
function inBothInterfaces(
  flags: CoordBenchFlags,
  heading: Heading,
  measurement: Measurement,
): Group {
  const { name, title } = heading;
  const api = compared(heading, etcdApiSides<Coordinator>(flags, EtcdCoordinator), measurement);
  const ours = cellOf(name, sqlSide(flags, 'bench_keys'), measurement, UNTARGETED_SHARE);
  return [api, { ...api, name: `sql-${name}`, title: `SQL: ${title}`, ours, limits: undefined }];
}

function cellOf<C extends Coordinator>(
  comparisonName: string,
  side: Side<C>,
  measurement: Measurement<C>,
  timeShare: number,
): Cell {
  const name = `${comparisonName}, ${side.name}`;
  const measure: Cell['measure'] = async (runner, { repetition, warmUpSeconds, seconds }) => {
    const warmUp = repetition === 1 ? warmUpSeconds * timeShare : LATER_WARM_UP_SECONDS;
    const run = { warmUpSeconds: Math.min(warmUp, warmUpSeconds), seconds: seconds * timeShare };
    return measureOn(side, measurement, runner, run);
  };
  return { name, measure };
}
