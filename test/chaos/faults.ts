/** The faults that `npm run chaos` injects into a cluster of real processes. */
import { execFileSync, spawnSync } from 'node:child_process';
import { must } from '../../base/assert.ts';
import { RESTART_AFTER_SHORTAGE } from '../../src/app/host/process/exit-codes.ts';
import type { ProcessCluster } from '../support/process-cluster.ts';
import { damageFile } from './damage.ts';
import type { Machines } from './machines.ts';
import { freezingWithReads, killing, pausingWithReads } from './process-faults.ts';
import { pick } from './random-choice.ts';
import type { UnnamedInjection } from './rounds.ts';
import type { Stage } from './stage.ts';

export const LINK_FAULTS = ['minority cut off', 'pair cut', 'one-way cut', 'links reset'] as const;
export const FAULTS = [
  'leader killed',
  'leader stopped',
  'leader frozen',
  'follower killed',
  ...LINK_FAULTS,
  'all killed',
  'rolling restart',
  'clock jump',
  'full disk',
  'slow disk',
  'read-only disk',
  'out of memory',
  'out of descriptors',
  'damaged file',
] as const;
export type Fault = (typeof FAULTS)[number];

export interface Room extends Stage {
  readonly machines: Machines;
  /** The nodes that a fault may hit. */
  readonly victims: readonly number[];
  /** A random one of them that leads a range of the clients' table. */
  readonly leader: number;
}

const KILL_MS = 4000;
const HOLD_MS = 7000;

/** Returns the rounds of one fault. */
export async function injectionsOf(fault: Fault, room: Room): Promise<UnnamedInjection[]> {
  const { cluster, machines, random, victims, leader } = room;
  const killed = (id: number, signal?: 'SIGTERM'): UnnamedInjection => ({
    ...killing(cluster, id, signal),
    holdMs: KILL_MS,
  });
  const other = pick(
    random,
    victims.filter((id) => id !== leader),
  );
  switch (fault) {
    case 'leader killed':
      return [killed(leader)];
    case 'leader stopped':
      return [{ ...(await pausingWithReads(room, leader)), holdMs: HOLD_MS }];
    case 'leader frozen':
      return [{ ...(await freezingWithReads(room, leader)), holdMs: HOLD_MS }];
    case 'follower killed':
      return [killed(other)];
    case 'rolling restart':
      return victims.map((id) => killed(id, 'SIGTERM'));
    case 'all killed':
      return [killingAll(cluster)];
    case 'minority cut off':
    case 'pair cut':
    case 'one-way cut':
    case 'links reset':
      return [cutting(fault, cluster, leader, other)];
    case 'clock jump':
      return [jumpingClock(room)];
    case 'full disk': {
      const { node, disk } = must(machines.small);
      return [
        breaking(
          cluster,
          node,
          'filled its disk',
          () => disk.fill(),
          () => disk.free(),
        ),
      ];
    }
    case 'slow disk': {
      const disk = must(machines.disks.get(leader));
      const [begin, end] = [(): void => disk.set('slow'), (): void => disk.set('healthy')];
      const words = `node ${leader} needs 300 ms for a sync`;
      return [{ words, kind: 'pause', lost: [], holdMs: HOLD_MS, begin, end }];
    }
    case 'read-only disk': {
      const disk = must(machines.disks.get(leader));
      const words = 'has a read-only disk';
      return [
        breaking(
          cluster,
          leader,
          words,
          () => disk.set('read-only'),
          () => disk.set('healthy'),
        ),
      ];
    }
    case 'out of memory':
      return [limiting(cluster, leader, 'cannot allocate memory', '--data')];
    case 'out of descriptors':
      return [limiting(cluster, leader, 'cannot open files or sockets', '--nofile')];
    case 'damaged file':
      return [damaging(room)];
  }
}

function killingAll(cluster: ProcessCluster): UnnamedInjection {
  const ids = cluster.nodes.map(({ id }) => id);
  return {
    words: 'all nodes killed at once',
    kind: 'restart',
    lost: ids,
    holdMs: 1,
    begin: async () => {
      await Promise.all(ids.map((id) => cluster.kill(id)));
    },
    end: () => ids.forEach((id) => cluster.startNode(id)),
  };
}

function cutting(
  fault: (typeof LINK_FAULTS)[number],
  { nodes, relays }: ProcessCluster,
  leader: number,
  other: number,
): UnnamedInjection {
  const rest = nodes.map(({ id }) => id).filter((id) => id !== leader);
  const bothWays = (action: 'cut' | 'reset', peers: readonly number[]) => (): void => {
    for (const id of peers) {
      relays[action](leader, id);
      relays[action](id, leader);
    }
  };
  const cut = {
    kind: 'network',
    lost: [],
    holdMs: HOLD_MS,
    end: (): void => relays.heal(),
  } as const;
  switch (fault) {
    case 'minority cut off':
      return {
        ...cut,
        words: `node ${leader} cut off`,
        lost: [leader],
        begin: bothWays('cut', rest),
      };
    case 'pair cut':
      return {
        ...cut,
        words: `nodes ${leader} and ${other} cut apart`,
        begin: bothWays('cut', [other]),
      };
    case 'one-way cut': {
      const words = `messages from node ${leader} to node ${other} dropped`;
      return { ...cut, words, begin: () => relays.cut(leader, other) };
    }
    case 'links reset': {
      const words = `all peer connections of node ${leader} reset`;
      return { ...cut, words, holdMs: 0, begin: bothWays('reset', rest) };
    }
  }
}

function jumpingClock({ machines, random, leader }: Room): UnnamedInjection {
  const seconds = Math.round((random.next() - 0.5) * 10 ** random.int(1, 5));
  return {
    words: `the wall clock of node ${leader} jumped by ${seconds} s`,
    kind: 'pause',
    lost: [],
    holdMs: KILL_MS,
    begin: () => must(machines.clocks.get(leader)).jump(seconds),
    end: () => undefined,
  };
}

/** A fault that the node may or may not survive. If it exits, it is started again, as its supervisor would do. */
function breaking(
  cluster: ProcessCluster,
  id: number,
  words: string,
  begin: () => Promise<void> | void,
  repair: () => void,
): UnnamedInjection {
  const end = async (): Promise<void> => {
    repair();
    await cluster.until(`node ${id} to serve`, async () => {
      if (!cluster.isRunning(id)) cluster.startNode(id);
      return (await cluster.status(id))?.isReady === true;
    });
  };
  return { words: `node ${id} ${words}`, kind: 'restart', lost: [id], holdMs: HOLD_MS, begin, end };
}

/** Lowers a soft limit of the node's process to 1. */
function limiting(
  cluster: ProcessCluster,
  id: number,
  words: string,
  limit: string,
): UnnamedInjection {
  const target = ['--pid', String(cluster.pidOf(id))];
  const query = [...target, limit, '--output=SOFT', '--noheadings'];
  const before = execFileSync('prlimit', query, { encoding: 'utf8' }).trim();
  const begin = (): void => void execFileSync('prlimit', [...target, `${limit}=1:`]);
  const repair = (): void => {
    // A compaction that has failed meanwhile ends the node only at its next write, which can follow its recovery.
    cluster.restartOnExit(id, RESTART_AFTER_SHORTAGE);
    if (cluster.isRunning(id)) spawnSync('prlimit', [...target, `${limit}=${before}:`]);
  };
  return breaking(cluster, id, words, begin, repair);
}

function damaging({ cluster, machines, random, victims, print }: Room): UnnamedInjection {
  // The files on the small disk are in another mount namespace.
  const id = pick(
    random,
    victims.filter((each) => each !== machines.small?.node),
  );
  const begin = async (): Promise<void> => print(await damageFile(cluster, random, id));
  return {
    ...breaking(cluster, id, 'restarted with a damaged file', begin, () => undefined),
    holdMs: KILL_MS,
  };
}
