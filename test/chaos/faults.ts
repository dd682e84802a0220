/**
 * The faults that the chaos test injects into a cluster of real processes. Each fault reports what it did, which nodes
 * and ranges it affected, and how long it lasts. Every round ends with all faults healed and all nodes running.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { Random } from '../../base/env/env.ts';
import type { ProcessCluster } from '../support/process-cluster.ts';
import type { ChaosClients } from './clients.ts';
import { connect } from './clients.ts';
import { damageFile } from './damage.ts';
import type { FakeClock } from './fake-clock.ts';
import type { SmallDisk } from './small-disk.ts';

export const FAULTS = [
  'leader killed',
  'leader stopped',
  'follower killed',
  'minority cut off',
  'pair cut',
  'one-way cut',
  'links reset',
  'all killed',
  'rolling restart',
  'clock jump',
  'full disk',
  'damaged file',
] as const;
export type Fault = (typeof FAULTS)[number];

export interface Room {
  readonly cluster: ProcessCluster;
  readonly clients: ChaosClients;
  readonly random: Random;
  /** The fake clock of each node. Empty if libfaketime is not installed. */
  readonly clocks: ReadonlyMap<number, FakeClock>;
  readonly disk: { readonly node: number; readonly disk: SmallDisk } | undefined;
  /** The leader of the most-written range, and all the ranges that this node leads. */
  readonly leader: { readonly node: number; readonly ranges: ReadonlySet<number> };
}

export interface Hit {
  readonly words: string;
  /** Ranges that lost their leader and must fail over to another node. */
  readonly ranges?: ReadonlySet<number>;
  /** A node that is partitioned from all others. It must respond with errors instead of hanging. */
  readonly minority?: number;
  /** The time when the fault took effect, if that was not immediately. */
  readonly beganMs?: number;
  readonly holdMs: number;
}

const STOP_MS = 5000;
const CUT_MS = 8000;
const KILL_MS = 4000;
/** Enough data to make a node notice a full disk, by filling a log file or a memtable. */
const BALLAST_ROWS = 100;
const BALLAST_BYTES = 1_000_000;

/** Injects a fault and resolves once it is in effect. Returns undefined if this machine cannot produce it. */
export async function begin(fault: Fault, room: Room): Promise<Hit | undefined> {
  const { cluster, random, leader } = room;
  const ids = cluster.nodes.map(({ id }) => id);
  const victim = ids[random.int(0, ids.length - 1)] ?? 1;
  const others = ids.filter((id) => id !== victim);
  const other = others[random.int(0, others.length - 1)] ?? 1;
  switch (fault) {
    case 'leader killed':
      void cluster.kill(leader.node);
      return {
        words: `node ${leader.node} (leader of ${leader.ranges.size} ranges) killed`,
        ranges: leader.ranges,
        holdMs: KILL_MS,
      };
    case 'leader stopped':
      return stopLeader(room);
    case 'follower killed': {
      const follower = ids.find((id) => id !== leader.node) ?? 1;
      void cluster.kill(follower);
      return { words: `node ${follower} killed`, holdMs: KILL_MS };
    }
    case 'minority cut off':
      for (const id of ids) {
        if (id === leader.node) continue;
        cluster.relays.cut(leader.node, id);
        cluster.relays.cut(id, leader.node);
      }
      return {
        words: `node ${leader.node} (leader of ${leader.ranges.size} ranges) partitioned from the cluster`,
        ranges: leader.ranges,
        minority: leader.node,
        holdMs: CUT_MS,
      };
    case 'pair cut':
      cluster.relays.cut(victim, other);
      cluster.relays.cut(other, victim);
      return { words: `nodes ${victim} and ${other} partitioned from each other`, holdMs: CUT_MS };
    case 'one-way cut':
      cluster.relays.cut(victim, other);
      return { words: `messages from node ${victim} to node ${other} dropped`, holdMs: CUT_MS };
    case 'links reset':
      for (const id of others) {
        cluster.relays.reset(victim, id);
        cluster.relays.reset(id, victim);
      }
      return { words: `all peer connections of node ${victim} reset`, holdMs: 2000 };
    case 'all killed':
      await Promise.all(ids.map((id) => cluster.kill(id)));
      for (const id of ids) cluster.startNode(id);
      return { words: 'all nodes killed at once and restarted', holdMs: 2 * KILL_MS };
    case 'rolling restart':
      for (const id of ids) {
        await cluster.kill(id, 'SIGTERM');
        cluster.startNode(id);
        await cluster.whenReady(id);
      }
      return { words: 'all nodes shut down and restarted, one at a time', holdMs: 1000 };
    case 'clock jump':
      return jumpClock(room, victim);
    case 'full disk':
      return fillDisk(room);
    case 'damaged file':
      // The files on the size-limited disk are in another mount namespace and cannot be damaged from here.
      if (victim === room.disk?.node) return undefined;
      return { words: await damageFile(cluster, random, victim), holdMs: 2000 };
  }
}

/** Ends all faults, and resolves when all nodes are serving again. */
export async function heal({ cluster, disk }: Room): Promise<void> {
  cluster.relays.heal();
  disk?.disk.free();
  for (const { id } of cluster.nodes) {
    cluster.signal(id, 'SIGCONT');
    if (!cluster.isRunning(id)) cluster.startNode(id);
  }
  await cluster.whenReady();
}

async function stopLeader({ cluster, clients, leader }: Room): Promise<Hit> {
  await clients.openProbes(leader.node);
  const beganMs = performance.now();
  cluster.signal(leader.node, 'SIGSTOP');
  void clients.probe(leader.node);
  return {
    words: `node ${leader.node} (leader of ${leader.ranges.size} ranges) paused for ${STOP_MS / 1000} s`,
    beganMs,
    ranges: leader.ranges,
    holdMs: STOP_MS,
  };
}

function jumpClock({ clocks, random }: Room, victim: number): Hit | undefined {
  const clock = clocks.get(victim);
  if (clock === undefined) return undefined;
  const seconds = Math.round((random.next() - 0.5) * 10 ** random.int(1, 5));
  clock.jump(seconds);
  return { words: `the wall clock of node ${victim} jumped by ${seconds} s`, holdMs: 4000 };
}

/** Creates the table that the `full disk` fault writes to. */
export async function setUpBallast(cluster: ProcessCluster): Promise<void> {
  const client = await connect(cluster);
  await client.query('CREATE TABLE ballast (id integer PRIMARY KEY, data text NOT NULL)');
  await client.end();
}

async function fillDisk({ cluster, disk }: Room): Promise<Hit | undefined> {
  if (disk === undefined) return undefined;
  disk.disk.fill();
  // A node notices a full disk only when it needs new space, so write enough to force that.
  const writer = await connect(cluster, (disk.node % cluster.nodes.length) + 1);
  const text =
    'INSERT INTO ballast VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET data = excluded.data';
  for (let id = 0; id < BALLAST_ROWS && cluster.isRunning(disk.node); id++) {
    await writer.query(text, [id, 'x'.repeat(BALLAST_BYTES)]).catch(() => undefined);
  }
  await writer.end().catch(() => undefined);
  await pause(1000);
  const state = cluster.isRunning(disk.node) ? 'the node keeps running' : 'the node exited';
  return { words: `the disk of node ${disk.node} filled up: ${state}`, holdMs: 2000 };
}
