/** Draws random node settings for a simulation. */
import type { Random } from '../../../base/env/env.ts';
import type { NodeSettings } from '../node/config.ts';
import { DEFAULT_SETTINGS } from '../node/config.ts';
import { SHORTCUTS } from '../../../base/shortcuts.ts';

/**
 * Draws the batching settings. Each keeps its default with probability `usualShare`, and is otherwise reduced or
 * disabled, so that all combinations occur.
 */
export function drawBatching(random: Random, usualShare: number): Partial<NodeSettings> {
  const [batch, pipeline] = [random.next(), random.next()];
  const limit = (drawn: number, usual: number, limited: number): number =>
    drawn < usualShare ? usual : drawn < (1 + usualShare) / 2 ? limited : 1;
  return {
    raftBatch: limit(batch, DEFAULT_SETTINGS.raftBatch, 3),
    raftPipeline: limit(pipeline, DEFAULT_SETTINGS.raftPipeline, 2),
    // The lower digits of `batch` serve as an independent random number.
    groupCommit: (batch * 1000) % 1 < usualShare,
  };
}

/** Draws Raft settings that may differ between the nodes of a cluster. */
export function drawRaftSettings(random: Random): Partial<NodeSettings> {
  return {
    ...drawBatching(random, 0.5),
    checkpointSpreadMs: random.int(0, 5000),
    raftTailBytes: 10 ** random.int(3, 7),
  };
}

/**
 * Switches a random half of the shortcuts off in every fourth draw. Another fourth grants read leases on any table,
 * because a workload leaves none unwritten for long.
 */
export function drawShortcuts(random: Random): Partial<NodeSettings> {
  const drawn = random.next();
  if (drawn < 0.25) return { shortcutsOff: SHORTCUTS.filter(() => random.next() < 0.5) };
  return drawn < 0.5 ? { readLeaseAfterMs: 0 } : {};
}

/**
 * Switches off one way of avoiding conflicts, each in every fourth draw. Without `lock-history`, contended tables get
 * optimistic locks too (TXN-34), and many of those fail. Without `reservations`, transactions run the plain protocol.
 */
export function drawContention(random: Random): Partial<NodeSettings> {
  random.next();
  const off = (['lock-history', 'reservations', 'new'] as const)[Math.floor(4 * random.next())];
  return off === undefined ? {} : { contentionOff: [off] };
}

/** In every fourth draw, allows so few gossip neighbors that a small cluster behaves like a large one. */
export function drawGossip(random: Random): Partial<NodeSettings> {
  return random.next() < 0.25 ? { gossipNeighbors: random.int(1, 2) } : {};
}

/** Draws the memory of operators and of all log tails, each in every second draw. Operators need scratch files then. */
export function drawMemory(random: Random): Partial<NodeSettings> {
  random.next();
  return {
    ...(random.next() < 0.5 ? { workMemBytes: 65_536 << random.int(0, 2) } : {}),
    ...(random.next() < 0.5 ? { raftTailsBytes: 10 ** random.int(4, 5) } : {}),
  };
}
