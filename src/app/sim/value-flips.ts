/**
 * The `flipped value` fault: it flips a bit in a stored version on a running node, which must then rebuild the replica
 * (RANGE-5). It uses its own random stream. New damage is injected only after all earlier damage is repaired, because a
 * range cannot survive damage to a majority of its replicas.
 */
import type { Random } from '../../../base/env/env.ts';
import { KEY_MIN, pointSpan } from '../../../base/span.ts';
import type { Key } from '../../../base/span.ts';
import { isFenceKey } from '../../../base/kv/keyspace.ts';
import { MEMBERSHIP_KEY } from '../../../cluster/membership/membership-record.ts';
import type { RaftGroup } from '../../../cluster/store/raft-group.ts';
import { ignoreDamagedEntry } from '../../../storage/engine/engine.ts';
import type { EngineEntry } from '../../../storage/engine/engine.ts';
import { readEntries } from '../../../storage/engine/read-entries.ts';
import { openValue } from '../../../storage/engine/sealed-value.ts';
import { headSpan, historySpan, STORED_END, keyOfVersion } from '../../../storage/mvcc/mvcc-key.ts';
import type { VersionStream } from '../../../storage/mvcc/mvcc-types.ts';
import type { EmbeddedCluster, Machine } from './cluster.ts';
import { rowKeyOf } from '../../../storage/mvcc/large/piece-keys.ts';

/** Maximum flips in one run. It is far below the amount of corruption at which a node gives up on its disk. */
const FLIPS_MAX = 10;
/** Fraction of rounds that force a read of damaged keys, which clients might never touch. */
const READ_SHARE = 0.5;
/**
 * Fraction of flips aimed at a schema fence or the membership record. These keys are few, and nodes read them without
 * any client request.
 */
const AIMED_SHARE = 0.4;

export class ValueFlips {
  readonly #cluster: EmbeddedCluster;
  readonly #random: Random;
  /** Number of values flipped together, each on a different node and in a different range. */
  readonly #atOnce: number;
  readonly #log: (what: string) => void;
  #count = 0;

  constructor(
    cluster: EmbeddedCluster,
    { random, atOnce }: { readonly random: Random; readonly atOnce: number },
    log: (what: string) => void,
  ) {
    this.#cluster = cluster;
    this.#random = random;
    this.#atOnce = atOnce;
    this.#log = log;
  }

  /** Runs one round: injects new damage if all earlier damage is repaired. Must be called while all nodes are up. */
  async next(): Promise<void> {
    const alive = this.#cluster.alive();
    const isWhole = alive.every((machine) => groupsOf(machine).every(({ hasData }) => hasData));
    const damaged = await Promise.all(alive.map(damagedKeys));
    if (damaged.some((keys) => keys.length > 0)) {
      if (this.#random.next() < READ_SHARE) await this.readDamaged();
    } else if (isWhole && this.#count < FLIPS_MAX) await this.#flip(alive);
    // Force checkpoints. One checkpoint writes a version to the engine, and reads fetch it from there only after the
    // next.
    for (const { node, process } of alive) process?.run(() => node?.store.checkpoints.schedule());
  }

  /** Makes each node read its damaged entries, so that it detects the corruption. */
  async readDamaged(): Promise<void> {
    for (const machine of this.#cluster.alive()) {
      for (const key of (await damagedKeys(machine)).map(rowKeyOf)) {
        const stream = machine.node?.store.groupAt(key)?.replica.host.mvcc.versions(pointSpan(key));
        if (stream === undefined) continue;
        await this.#cluster.settleAt(machine, readToTheEnd(stream).catch(ignoreDamagedEntry));
      }
    }
  }

  async #flip(alive: readonly Machine[]): Promise<void> {
    const random = this.#random;
    const first = random.int(0, alive.length - 1);
    const hit: RaftGroup[] = [];
    for (const machine of [...alive.slice(first), ...alive].slice(0, this.#atOnce)) {
      const groupOf = ([engineKey]: EngineEntry): RaftGroup | undefined =>
        machine.node?.store.groupAt(rowKeyOf(keyOfVersion(engineKey) ?? KEY_MIN));
      const isAimed = random.next() < AIMED_SHARE;
      const entries = (await storedVersions(machine)).filter((entry) => {
        const group = groupOf(entry);
        if (group?.hasData !== true || (isAimed && !isReadInternally(group, entry))) return false;
        return hit.every(({ rangeId }) => rangeId !== group.rangeId);
      });
      const entry = entries[random.int(0, Math.max(0, entries.length - 1))];
      const group = entry && groupOf(entry);
      if (entry === undefined || group === undefined) continue;
      hit.push(group);
      this.#count++;
      this.#log(`a stored value of range ${group.rangeId} is corrupted on node ${machine.id}`);
      await flipStored(machine, entry, random.int(0, entry[1].length * 8 - 1));
    }
  }
}

function isReadInternally({ state }: RaftGroup, [engineKey]: EngineEntry): boolean {
  const key = keyOfVersion(engineKey) ?? KEY_MIN;
  return key === MEMBERSHIP_KEY || isFenceKey(key, state.descriptor.start);
}

/** Flips one bit of a stored value directly in the engine, without the node's knowledge. */
export function flipStored(
  { engine }: Machine,
  [key, stored]: EngineEntry,
  bit: number,
): Promise<void> {
  const value = Buffer.from(stored);
  value.writeUInt8(value.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
  return engine.batch([{ key, value }], { sync: true });
}

/** Returns the keys that have a stored version, current or old, with a bad checksum. */
export async function damagedKeys(machine: Machine): Promise<Key[]> {
  const entries = await storedVersions(machine);
  return entries.flatMap(([engineKey, stored]) =>
    openValue(engineKey, stored) === undefined ? (keyOfVersion(engineKey) ?? []) : [],
  );
}

function storedVersions({ engine }: Machine): Promise<readonly EngineEntry[]> {
  const all = { start: KEY_MIN, end: STORED_END };
  return readEntries(engine.iterate(headSpan(all).start, historySpan(all).end));
}

async function readToTheEnd(stream: VersionStream): Promise<void> {
  try {
    for (let isMore = true; isMore;) isMore = (await stream.next()) !== undefined;
  } finally {
    await stream.close();
  }
}

function groupsOf({ node }: Machine): RaftGroup[] {
  return [...(node?.store.groups() ?? [])];
}
