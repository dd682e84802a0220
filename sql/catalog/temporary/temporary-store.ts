/**
 * The temporary objects of one session. Their catalog and rows exist only in the memory of the session's node. Changes
 * are made in place, and a transaction or savepoint rolls back by restoring a mark.
 *
 * The store is bounded by the session's memory limit. Every write of a transaction counts in full until the transaction
 * ends, because its marks may keep the replaced values alive.
 */
import type { Key } from '../../../base/span.ts';
import { indexPrefix } from '../../../base/kv/keyspace.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { NameEntry } from '../store/descriptor-codec.ts';
import type { Descriptor, TableDescriptor } from '../descriptors.ts';
import { TEMPORARY_IDS } from './temporary-ids.ts';
import type { RowsState } from './temporary-rows.ts';
import { NO_ROWS, TemporaryRows, bytesIn, entryBytes } from './temporary-rows.ts';
import { threshold } from '../../../base/thresholds.ts';

const OBJECTS_MAX = 10_000;
/** The memory that is charged for each descriptor. */
const OBJECT_BYTES = 4096;

export interface TemporaryMemory {
  readonly bytesMax: number;
  /** Reserves memory. Returns false if not enough is available. */
  take(bytes: number): boolean;
  giveBack(bytes: number): void;
}

interface Objects {
  readonly descriptors: ReadonlyMap<number, Descriptor>;
  readonly names: ReadonlyMap<string, NameEntry>;
}

export interface TemporaryMark {
  readonly objects: Objects;
  readonly rows: RowsState;
  readonly bytes: number;
}

const NO_OBJECTS: Objects = { descriptors: new Map(), names: new Map() };
const EMPTY: TemporaryMark = { objects: NO_OBJECTS, rows: NO_ROWS, bytes: 0 };

/** The limit of `#restored`. Once it is reached, every key counts as written. */
const RESTORED_KEYS_MAX = threshold('temporary-store.RESTORED_KEYS_MAX', 10_000, 1);

export class TemporaryStore {
  readonly rows = new TemporaryRows();
  /** The state of each sequence, by `stateId`. It is not part of a mark, because sequences are not transactional. */
  readonly sequenceStates = new Map<string, Uint8Array>();
  readonly #memory: TemporaryMemory;
  readonly #onFirstUse: () => void;
  #objects = NO_OBJECTS;
  #committed = EMPTY;
  /**
   * Keys that the transaction has written, but that are back in their committed state: they have the same value again,
   * or were added and then deleted.
   */
  readonly #restored = new Set<Key>();
  #bytes = 0;
  #nextId: number = TEMPORARY_IDS.first + 1;
  #version = 0;

  constructor(memory: TemporaryMemory, onFirstUse: () => void) {
    this.#memory = memory;
    this.#onFirstUse = onFirstUse;
  }

  /** Incremented on every change to the temporary catalog. */
  get version(): number {
    return this.#version;
  }

  /** True once the session has created a temporary object. Its temporary schema exists from then on. */
  get isInUse(): boolean {
    return this.#version > 0;
  }

  // -- the catalog --------------------------------------------------------------------------------------------

  newId(): number {
    if (this.#nextId < TEMPORARY_IDS.end) return this.#nextId++;
    throw new SqlError(
      SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
      'this session has created too many temporary objects',
      { hint: 'Start a new session.' },
    );
  }

  byId(id: number): Descriptor | undefined {
    return this.#objects.descriptors.get(id);
  }

  /** Looks up a name in its catalog form (`keyNameOf`). */
  entry(name: string): NameEntry | undefined {
    return this.#objects.names.get(name);
  }

  /** Returns the named object. Returns undefined for the name of an index. */
  byName(name: string): Descriptor | undefined {
    const entry = this.entry(name);
    return entry === undefined || entry.kind === 'index' ? undefined : this.byId(entry.id);
  }

  all(): Descriptor[] {
    return [...this.#objects.descriptors.values()];
  }

  tables(): TableDescriptor[] {
    return this.all().filter((each) => each.kind === 'table');
  }

  /** Stores a descriptor, or deletes it if `descriptor` is undefined. */
  write(id: number, descriptor: Descriptor | undefined): void {
    const { descriptors } = this.#objects;
    if (!descriptors.has(id)) {
      if (descriptors.size >= OBJECTS_MAX) {
        const message = `a session can have at most ${OBJECTS_MAX} temporary objects`;
        throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
      }
      this.#setReservedBytes(this.#bytes + OBJECT_BYTES);
    }
    this.#change({ ...this.#objects, descriptors: withEntry(descriptors, id, descriptor) });
  }

  writeName(name: string, entry: NameEntry | undefined): void {
    this.#change({ ...this.#objects, names: withEntry(this.#objects.names, name, entry) });
  }

  #change(objects: Objects): void {
    if (objects === this.#objects) return;
    this.#objects = objects;
    if (this.#version++ === 0) this.#onFirstUse();
  }

  // -- rows and transactions ------------------------------------------------------------------------------------

  /** Writes a key, or deletes it if `value` is undefined. */
  put(key: Key, value: Uint8Array | undefined): void {
    this.#setReservedBytes(this.#bytes + entryBytes(key, value));
    this.rows.set(key, value);
    if (
      this.#restored.size < RESTORED_KEYS_MAX.value &&
      this.rows.isUnchangedSince(this.#committed.rows, key)
    )
      this.#restored.add(key);
  }

  /**
   * Checks whether the transaction may have written the key. False guarantees that it has neither put nor deleted it.
   */
  wrote(key: Key): boolean {
    if (this.#restored.size === RESTORED_KEYS_MAX.value) return true;
    return this.#restored.has(key) || !this.rows.isUnchangedSince(this.#committed.rows, key);
  }

  mark(): TemporaryMark {
    return { objects: this.#objects, rows: this.rows.state(), bytes: this.#bytes };
  }

  /** Rolls back to a mark, or to the start of the transaction if no mark is given. */
  rollbackTo({ objects, rows, bytes } = this.#committed): void {
    this.#change(objects);
    this.rows.restore(rows);
    this.#setReservedBytes(Math.min(bytes, this.#bytes));
  }

  /**
   * Returns to the start of the transaction for a replay, and returns a mark that restores the present state. The
   * memory stays reserved, because that mark keeps the rows alive.
   */
  beginReplay(): TemporaryMark {
    const mark = this.mark();
    this.rollbackTo({ ...this.#committed, bytes: mark.bytes });
    return mark;
  }

  /**
   * Commits the current state. Frees the rows of tables with an ON COMMIT action, and the data of dropped indexes and
   * sequences.
   */
  commit(): void {
    if (this.#restored.size > 0) this.#restored.clear();
    const { objects, rows } = this.#committed;
    if (objects === this.#objects && rows === this.rows.state()) return;
    const tables = this.tables().filter(({ traits }) => traits?.onCommit === undefined);
    const prefixes = new Set(
      tables.flatMap(({ id, primary, indexes }) =>
        [primary, ...indexes].map((index) => indexPrefix(id, index.id)),
      ),
    );
    this.rows.keep((prefix) => prefixes.has(prefix));
    this.#setReservedBytes(
      bytesIn(this.rows.state()) + this.#objects.descriptors.size * OBJECT_BYTES,
    );
    this.#committed = this.mark();
    this.#sweepSequences();
  }

  rollback(): void {
    this.#restored.clear();
    this.rollbackTo();
    this.#sweepSequences();
  }

  /** Drops all temporary objects. The change is transactional. */
  discard(): void {
    this.#change(NO_OBJECTS);
  }

  /** Frees all objects and rows when the session ends. */
  close(): void {
    this.#committed = EMPTY;
    this.rollback();
  }

  #sweepSequences(): void {
    if (this.sequenceStates.size === 0) return;
    const kept = new Set(this.all().map((each) => (each.kind === 'sequence' ? each.stateId : '')));
    for (const id of this.sequenceStates.keys()) if (!kept.has(id)) this.sequenceStates.delete(id);
  }

  #setReservedBytes(bytes: number): void {
    if (bytes <= this.#bytes) this.#memory.giveBack(this.#bytes - bytes);
    else if (!this.#memory.take(bytes - this.#bytes)) {
      throw new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
        detail: `A session can use at most ${this.#memory.bytesMax} bytes, including its temporary tables. The limit is lower when the node is low on memory.`,
        hint: 'Drop temporary tables, use a permanent table, or give the node more memory with --memory.',
      });
    }
    this.#bytes = bytes;
  }
}

function withEntry<K, V>(map: ReadonlyMap<K, V>, key: K, value: V | undefined): ReadonlyMap<K, V> {
  const changed = new Map(map);
  if (value === undefined) changed.delete(key);
  else changed.set(key, value);
  return changed;
}
