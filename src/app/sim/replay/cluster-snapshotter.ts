/**
 * Takes snapshots of a simulated cluster's state, using the same functions as the console. Taking a snapshot does not
 * change the cluster.
 */
import { tableIdOf } from '../../../../base/kv/keyspace.ts';
import type { Span } from '../../../../base/span.ts';
import { NO_FAULTS } from '../../console/faults.ts';
import { mergeReports } from '../../console/merge-reports.ts';
import { NodeReporter } from '../../console/node-report.ts';
import type {
  Faults,
  Link,
  RangeSelection,
  NodeReport,
  ClusterSnapshot,
} from '../../console/cluster-snapshot.ts';
import { DEFAULT_SETTINGS } from '../../node/config.ts';
import type { QuorateNode } from '../../node/quorate-node.ts';
import type { EmbeddedCluster, Machine } from '../cluster.ts';

export class ClusterSnapshotter {
  readonly #cluster: EmbeddedCluster;
  readonly #reporters = new WeakMap<QuorateNode, NodeReporter>();
  /** Last state reported by each node, by node id. A node that is down is shown as it was last seen. */
  readonly #reports = new Map<number, NodeReport>();
  /** Table names by id. They are cached here because a node loses its catalog cache when it restarts. */
  readonly #tableNames = new Map<number, string>();

  constructor(cluster: EmbeddedCluster) {
    this.#cluster = cluster;
  }

  /** Takes a cluster snapshot that details the ranges in `look` and includes the messages younger than `messageMs`. */
  take(look: RangeSelection, messageMs: number): ClusterSnapshot {
    const members = this.#cluster.members();
    const faults = this.#faults(members);
    const parts = members.flatMap((machine) => this.#reportOf(machine, look) ?? []);
    const snapshot = mergeReports({
      atMs: Math.round(this.#cluster.world.nowMs),
      look,
      parts: parts.filter(({ id }) => !faults.paused.includes(id)),
      earlier: members.flatMap(({ id }) => this.#reports.get(id) ?? []),
      faults,
    });
    const messages = snapshot.messages.filter(({ ageMs }) => ageMs < messageMs);
    // Add clock offsets only after `mergeReports` has written the event descriptions. Most runs have large clock skew, so
    // it is not worth describing.
    const offsetsMs = offsetsOf(members);
    const nodes = snapshot.nodes.map((node) => ({
      ...node,
      clockOffsetMs: offsetsMs[node.id] ?? 0,
    }));
    return { ...snapshot, nodes, delayMs: messageMs, messages };
  }

  #reportOf({ id, node, sessions }: Machine, look: RangeSelection): NodeReport | undefined {
    if (node === undefined) return undefined;
    const watch = this.#reporters.getOrInsertComputed(
      node,
      () => new NodeReporter(node, (range) => this.#nameOf(range, sessions)),
    );
    const part = watch.part(look);
    this.#reports.set(id, part);
    return part;
  }

  /** Names a range after the table in which it starts, because reading the catalog would change the run. */
  #nameOf({ start }: Span, sessions: Machine['sessions']): string | undefined {
    const table = tableIdOf(start);
    if (table === undefined) return undefined;
    const name = this.#tableNames.get(table) ?? sessions?.inspector().tableName(table);
    if (name !== undefined) this.#tableNames.set(table, name);
    return name;
  }

  #faults(members: readonly Machine[]): Faults {
    const { net } = this.#cluster;
    const cuts = members.flatMap(({ id: a }) =>
      members
        .filter(({ id: b }) => a < b && net.isCut(a, b) && net.isCut(b, a))
        .map(({ id: b }): Link => [a, b]),
    );
    return {
      ...NO_FAULTS,
      cuts,
      paused: members.filter(({ process }) => process?.isPaused === true).map(({ id }) => id),
      down: members.filter(({ node }) => node === undefined).map(({ id }) => id),
    };
  }
}

/** Returns each node's offset from the median wall clock. Offsets that nodes tolerate by default are omitted. */
function offsetsOf(members: readonly Machine[]): Record<number, number> {
  const walls = members.map(({ clock }) => clock.wallMs()).sort((a, b) => a - b);
  const middleMs = walls[Math.floor(walls.length / 2)] ?? 0;
  const offsets = members
    .map(({ id, clock }) => [id, Math.round((clock.wallMs() - middleMs) / 1000) * 1000] as const)
    .filter(([, offsetMs]) => Math.abs(offsetMs) > DEFAULT_SETTINGS.maxClockAheadMs);
  return Object.fromEntries(offsets);
}
