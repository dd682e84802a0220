/**
 * Reads the single keys that are requested in one iteration of the event loop together, at one snapshot. A batch is
 * closed before its snapshot is taken, so each read is linearizable. Latest reads would starve on the revision row.
 */
import { must } from '../../../base/assert.ts';
import type { KvVersion, SessionTxn } from '../../../base/kv/kv-txn.ts';
import { SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import { isPromise } from '../../../base/maybe-promise.ts';
import { spanContains, type Key } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { KeyTables } from './key-tables.ts';
import type { StorePorts } from './store-ports.ts';
import { threshold } from '../../../base/thresholds.ts';

const BATCH_KEYS_MAX = threshold('batched-gets.BATCH_KEYS_MAX', 64, 1);

/** The store has no change above `revision` and at or below `ts`. */
export interface StorePosition {
  readonly revision: number;
  readonly ts: Timestamp;
}

interface BatchResult extends StorePosition {
  readonly versions: readonly (KvVersion | undefined)[];
}

interface Batch {
  readonly tables: KeyTables;
  readonly keys: Key[];
  readonly result: Promise<BatchResult>;
}

export class BatchedGets {
  readonly #ports: StorePorts;
  #open: Batch | undefined;

  constructor(ports: StorePorts) {
    this.#ports = ports;
  }

  position(tables: KeyTables): Promise<StorePosition> {
    return this.#batchFor(tables).result;
  }

  get<T>(
    tables: KeyTables,
    key: Key,
    use: (version: KvVersion | undefined, position: StorePosition) => T,
  ): Promise<T> {
    const { keys, result } = this.#batchFor(tables);
    const known = keys.indexOf(key);
    const at = known >= 0 ? known : keys.push(key) - 1;
    return result.then((found) => use(found.versions[at], found));
  }

  #batchFor(tables: KeyTables): Batch {
    const open = this.#open;
    const { keyReadBytes, readBytesMax } = this.#ports.memory;
    const keysMax = Math.min(BATCH_KEYS_MAX.value, readBytesMax / keyReadBytes);
    if (open?.tables === tables && open.keys.length + 1 <= keysMax) return open;
    const keys: Key[] = [];
    return (this.#open = { tables, keys, result: this.#readSoon(tables, keys) });
  }

  async #readSoon(tables: KeyTables, keys: readonly Key[]): Promise<BatchResult> {
    const { kv, memory, scheduler, signal } = this.#ports;
    await new Promise<void>((resolve) => scheduler.defer(resolve));
    if (this.#open?.keys === keys) this.#open = undefined;
    const turn = memory.beginRead(keys.length * memory.keyReadBytes);
    const readBytes = isPromise(turn) ? await turn : turn;
    const txn = kv.begin({ txnMaxBytes: 0, signal });
    try {
      const versions = await readWithRevision(txn, tables, keys);
      for (let i = 0; i < keys.length; i++) memory.noteValue(versions[i]?.value.length ?? 0);
      return { versions, revision: versions[keys.length]?.ts ?? 0, ts: must(txn.snapshotTs) };
    } finally {
      txn.rollback();
      memory.endRead(readBytes);
    }
  }
}

async function readWithRevision(
  txn: SessionTxn,
  { keys: table, state, revisionKey }: KeyTables,
  keys: readonly Key[],
): Promise<readonly (KvVersion | undefined)[]> {
  try {
    return await txn.getVersions([...keys, revisionKey], table.fence);
  } catch (error) {
    if (!(error instanceof SchemaMismatch)) throw error;
    // After a split between the tables, a range of `coord.kv_state` does not have the fence of `coord.kv`.
    const isState = (key: Key): boolean => spanContains(state.span, key);
    const stateKeys = [...keys.filter(isState), revisionKey];
    const others = keys.filter((key) => !isState(key));
    const ofTable = [...(await txn.getVersions(others, table.fence))];
    const ofState = [...(await txn.getVersions(stateKeys, state.fence))];
    return [...keys, revisionKey].map((key) => (isState(key) ? ofState : ofTable).shift());
  }
}
