/**
 * `npm run bench -- coord` compares Quorate's keys, watches, locks and leases with etcd's, and checks them against
 * their benchmark targets. Those cells form one group, so that both clusters stay warm.
 */
import type { CoordBenchFlags } from '../flags/target-flags.ts';
import type { BenchmarkTarget, Cell, Group, Heading } from '../targets/benchmark-target.ts';
import { limitedTo } from '../targets/benchmark-target.ts';
import { runAndReport } from '../targets/run-and-report.ts';
import type { Coordinator } from './coordinator.ts';
import { EtcdCoordinator, RecipeCoordinator } from './etcd-coordinator.ts';
import { http2Targets } from './http2-cost.ts';
import { measureKeyRate } from './key-rates.ts';
import { measureLeaseExpiry } from './lease-expiry.ts';
import { measureLockRate } from './lock-rates.ts';
import type { ClientClass, Measurement, Side } from './sides.ts';
import { etcdSide, measureOn, sqlSide } from './sides.ts';
import type { WatchShape } from './watch-latency.ts';
import { measureWatchLatency } from './watch-latency.ts';
import type { Trial } from './window.ts';

/** Later windows only need to open their connections and fill their queues. */
const LATER_WARM_UP_SECONDS = 0.25;
/** Comparisons without a target get this share of the time, which keeps the whole run short. */
const UNTARGETED_SHARE = 0.5;
const LEASE_DELAY_MAX_MS = 500;

const ONE_WATCHER = { watchers: 1, keys: 1, connections: 1, writesPerSecond: 200, percentile: 50 };
const FORWARDED = { ...ONE_WATCHER, placement: 'follower', writesAtFollower: true } as const;
const MANY_WATCHERS = {
  watchers: 1000,
  keys: 1000,
  connections: 10,
  placement: 'spread',
  writesPerSecond: 100,
  percentile: 99,
} as const;

export function runCoordCommand(flags: CoordBenchFlags, args: readonly string[]): Promise<number> {
  const group = [keyTargets, watchTargets, lockTargets, leaseTargets].flatMap((of) => of(flags));
  return runAndReport([group, http2Targets(flags)], flags, ['bench', 'coord', ...args]);
}

export function keyTargets(flags: CoordBenchFlags): Group {
  return (['put', 'get'] as const).flatMap((operation) =>
    (['leader', 'spread'] as const).map((placement) => {
      const isAtLeader = placement === 'leader';
      const name = `${operation}-${placement}`;
      const title = `${operation}, 64 clients at ${isAtLeader ? 'the leader' : 'all members'}`;
      const limits = isAtLeader ? { bar: 1.5 } : undefined;
      const heading: Heading = { name, title, unit: 'per second', limits };
      const run = (trial: Trial<EtcdCoordinator>) => measureKeyRate(trial, operation, placement);
      return compared(flags, heading, EtcdCoordinator, { data: 'keys', run });
    }),
  );
}

function watchTargets(flags: CoordBenchFlags): Group {
  const watching = (name: string, title: string, bar: number | undefined, shape: WatchShape) => {
    const limits = bar === undefined ? undefined : { bar };
    const measurement: Measurement = { data: 'keys', run: (on) => measureWatchLatency(on, shape) };
    return inBothInterfaces(flags, { name, title, unit: 'microseconds', limits }, measurement);
  };
  const single = (placement: 'leader' | 'follower'): Group => {
    const title = `write to event, ${placement}, median`;
    return watching(`watch-${placement}`, title, 1.25, { ...ONE_WATCHER, placement });
  };
  // The other shapes are compared only through etcd's API.
  const others = [
    watching('watch-forwarded', 'write to event, both at a follower, median', undefined, FORWARDED),
    watching('fanout-shared', '1,000 watchers of one key, p99', 1, { ...MANY_WATCHERS, keys: 1 }),
    watching('fanout-separate', '1,000 watchers of 1,000 keys, p99', 1, MANY_WATCHERS),
  ];
  return [...single('leader'), ...single('follower'), ...others.map(([api]) => api)];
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
  const recipe: Heading = { name: 'lock-recipe', title: 'client-side lock, 4 contenders', unit };
  return [...service, compared<Coordinator>(flags, recipe, RecipeCoordinator, locking(4))];
}

/** The target is about the worst lease, so each side is measured once and no median hides a late expiry. */
function leaseTargets(flags: CoordBenchFlags): Group {
  const [quorate, etcd] = [etcdSide(EtcdCoordinator, flags), etcdSide(EtcdCoordinator)];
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
  flags: CoordBenchFlags,
  heading: Heading,
  Client: ClientClass<C>,
  measurement: Measurement<C>,
): BenchmarkTarget {
  const share = heading.limits === undefined ? UNTARGETED_SHARE : 1;
  const ours = cellOf(heading.name, etcdSide(Client, flags), measurement, share);
  const theirs = cellOf(heading.name, etcdSide(Client), measurement, share);
  return { ...heading, peer: 'etcd', needs: ['etcd'], ours, theirs };
}

/** Compares etcd with Quorate's etcd port, and then with its SQL interface, which has no limits. */
function inBothInterfaces(
  flags: CoordBenchFlags,
  heading: Heading,
  measurement: Measurement,
): [api: BenchmarkTarget, sql: BenchmarkTarget] {
  const { name, title } = heading;
  const api = compared<Coordinator>(flags, heading, EtcdCoordinator, measurement);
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
