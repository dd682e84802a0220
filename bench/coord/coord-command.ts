/**
 * `quorate bench coord` compares Quorate's keys, watches, locks and leases with etcd's, and checks them against their
 * benchmark targets. All cells form one group, so that both clusters stay warm.
 */
import type { CoordBenchFlags } from '../flags/target-flags.ts';
import { runAndReport } from '../compare-peers-command.ts';
import { whyNoEtcd } from '../peers/etcd.ts';
import type { BenchmarkTarget, Cell, Part } from '../targets/benchmark-target.ts';
import { joined, limitedTo } from '../targets/benchmark-target.ts';
import type { Coordinator } from './coordinator.ts';
import { EtcdCoordinator, RecipeCoordinator } from './etcd-coordinator.ts';
import { measureKeyRate } from './key-rates.ts';
import { measureLeaseExpiry } from './lease-expiry.ts';
import { measureLockRate } from './lock-rates.ts';
import type { Measurement, Side } from './sides.ts';
import { etcdApiSides, measureOn, sqlSide } from './sides.ts';
import type { WatchShape } from './watch-latency.ts';
import { measureWatchLatency } from './watch-latency.ts';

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

interface Comparison extends Pick<BenchmarkTarget, 'name' | 'title' | 'unit'> {
  /** The limit for Quorate's result divided by etcd's. Without it, the ratio is only reported. */
  readonly bar?: number | undefined;
}

export function runCoordCommand(flags: CoordBenchFlags, args: readonly string[]): Promise<number> {
  const part = joined(
    ...keyParts(flags),
    ...watchParts(flags),
    ...lockParts(flags),
    leasePart(flags),
  );
  // Each cell checks its own data.
  const group = { ...part, check: () => Promise.resolve([]) };
  return runAndReport([group], flags, ['bench', 'coord', ...args]);
}

export function keyParts(flags: CoordBenchFlags): Part[] {
  const sides = etcdApiSides(flags, EtcdCoordinator);
  return (['put', 'get'] as const).flatMap((operation) =>
    (['leader', 'spread'] as const).map((placement) => {
      const isAtLeader = placement === 'leader';
      const name = `${operation}-${placement}`;
      const title = `${operation}, 64 clients at ${isAtLeader ? 'the leader' : 'all members'}`;
      return compared(
        { name, title, unit: 'per second', bar: isAtLeader ? 1.5 : undefined },
        sides,
        {
          data: 'keys',
          run: (trial) => measureKeyRate(trial, operation, placement),
        },
      );
    }),
  );
}

function watchParts(flags: CoordBenchFlags): Part[] {
  const sides = etcdApiSides<Coordinator>(flags, EtcdCoordinator);
  const unit = 'microseconds';
  const watching = (shape: WatchShape): Measurement => ({
    data: 'keys',
    run: (trial) => measureWatchLatency(trial, shape),
  });
  const single = (['leader', 'follower'] as const).map((placement) => {
    const title = `write to event, ${placement}, median`;
    const comparison = { name: `watch-${placement}`, title, unit, bar: 1.25 } as const;
    const measurement = watching({ ...ONE_WATCHER, placement });
    return joined(compared(comparison, sides, measurement), inSql(flags, comparison, measurement));
  });
  return [
    ...single,
    compared(
      { name: 'watch-forwarded', title: 'write to event, both at a follower, median', unit },
      sides,
      watching({ ...ONE_WATCHER, placement: 'follower', writesAtFollower: true }),
    ),
    compared(
      { name: 'fanout-shared', title: '1,000 watchers of one key, p99', unit, bar: 1 },
      sides,
      watching({ ...MANY_WATCHERS, keys: 1 }),
    ),
    compared(
      { name: 'fanout-separate', title: '1,000 watchers of 1,000 keys, p99', unit, bar: 1 },
      sides,
      watching({ ...MANY_WATCHERS, keys: MANY_WATCHERS.watchers }),
    ),
  ];
}

function lockParts(flags: CoordBenchFlags): Part[] {
  const unit = 'per second';
  const locking = (contenders: number): Measurement => ({
    data: 'locks',
    run: (trial) => measureLockRate(trial, contenders),
  });
  const service = [4, 64].map((count) => {
    const title = `lock hand-overs, ${count} contenders`;
    const comparison = { name: `lock-c${count}`, title, unit, bar: 1 } as const;
    return joined(
      compared(comparison, etcdApiSides<Coordinator>(flags, EtcdCoordinator), locking(count)),
      inSql(flags, comparison, locking(count)),
    );
  });
  const recipe = compared(
    { name: 'lock-recipe', title: 'client-side lock, 4 contenders', unit },
    etcdApiSides<Coordinator>(flags, RecipeCoordinator),
    locking(4),
  );
  return [...service, recipe];
}

/** The target is about the worst lease, so each side is measured once and no median hides a late expiry. */
function leasePart(flags: CoordBenchFlags): Part {
  const [quorate, etcd] = etcdApiSides(flags, EtcdCoordinator);
  const measurement: Measurement = { data: 'keys', run: measureLeaseExpiry };
  const cell = (side: Side): Cell => ({
    ...cellOf('lease', side, measurement, 1),
    phase: 1,
    isMeasuredOnce: true,
  });
  const title = 'latest lease expiry after TTL / 0.9';
  const unit = 'milliseconds';
  const limited = limitedTo(
    LEASE_DELAY_MAX_MS,
    { name: 'lease-quorate', title, unit, missing: () => undefined, limits: { bar: 1 } },
    cell(quorate),
  );
  const etcdCell = cell(etcd);
  const sqlCell = cell(sqlSide(flags, 'bench_leased'));
  const targets = [
    targetOf({ name: 'lease-etcd', title, unit }, 'lease-quorate', etcdCell.name),
    targetOf({ name: 'sql-lease', title: `SQL: ${title}`, unit }, sqlCell.name, etcdCell.name),
  ];
  return joined(limited, { cells: [etcdCell, sqlCell], targets });
}

function compared<C extends Coordinator>(
  comparison: Comparison,
  [quorate, etcd]: readonly [Side<C>, Side<C>],
  measurement: Measurement<C>,
): Part {
  const share = comparison.bar === undefined ? UNTARGETED_SHARE : 1;
  const ours = cellOf(comparison.name, quorate, measurement, share);
  const theirs = cellOf(comparison.name, etcd, measurement, share);
  return { cells: [ours, theirs], targets: [targetOf(comparison, ours.name, theirs.name)] };
}

/** Repeats a comparison through SQL, without a target. It reuses that comparison's cell for etcd. */
function inSql(
  flags: CoordBenchFlags,
  { name, title, unit }: Comparison,
  measurement: Measurement,
): Part {
  const cell = cellOf(name, sqlSide(flags, 'bench_keys'), measurement, UNTARGETED_SHARE);
  const comparison = { name: `sql-${name}`, title: `SQL: ${title}`, unit };
  return { cells: [cell], targets: [targetOf(comparison, cell.name, `${name}, etcd`)] };
}

function targetOf({ bar, ...rest }: Comparison, ours: string, theirs: string): BenchmarkTarget {
  const limits = bar === undefined ? undefined : { bar };
  return { ...rest, peer: 'etcd', ours, theirs, limits, missing: whyNoEtcd };
}

function cellOf<C extends Coordinator>(
  comparisonName: string,
  side: Side<C>,
  measurement: Measurement<C>,
  timeShare: number,
): Cell {
  const name = `${comparisonName}, ${side.name}`;
  const measure: Cell['measure'] = async (resources, { repetition, warmUpSeconds, seconds }) => {
    const warmUp = repetition === 1 ? warmUpSeconds * timeShare : LATER_WARM_UP_SECONDS;
    const run = { warmUpSeconds: Math.min(warmUp, warmUpSeconds), seconds: seconds * timeShare };
    const sample = await measureOn(side, measurement, resources, run);
    return { ...sample, violations: sample.violations.map((each) => `${name}: ${each}`) };
  };
  return { name, measure };
}
