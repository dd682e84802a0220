/**
 * The temporary tables, views and sequences of one session: their catalog and their rows, in the memory of its node and
 * nowhere else. Changes are made in place; a transaction or savepoint undoes them by coming back to a mark.
 *
 * Bounded by the memory that the session may keep. What a transaction writes counts in full until it
 * ends, since its marks may keep what it has replaced.
 */
import type { Key } from '../../../src/base/span.ts';
import { indexPrefix } from '../../../src/kv/keyspace.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { NameEntry } from '../descriptor-codec.ts';
import type { Descriptor, TableDescriptor } from '../descriptors.ts';
import { TEMPORARY_IDS } from './temporary-ids.ts';
import type { RowsState } from './temporary-rows.ts';
import { NO_ROWS, TemporaryRows, bytesIn, entryBytes } from './temporary-rows.ts';

const OBJECTS_MAX = 10_000;
/** What a descriptor is counted as. */
const OBJECT_BYTES = 4096;

export interface TemporaryMemory {
  readonly bytesMax: number;
  /** False: there is no room. */
  take(bytes: number): boolean;
  giveBack(bytes: number): void;
}

interface Objects {
  readonly descriptors: ReadonlyMap<number, Descriptor>;
  readonly names: ReadonlyMap<string, NameEntry>;
  /** By what is read, which need not be temporary: the ids of those that read it. */
  readonly readers: ReadonlyMap<number, readonly number[]>;
}

export interface TemporaryMark {
  readonly objects: Objects;
  readonly rows: RowsState;
  readonly bytes: number;
}

const NO_OBJECTS: Objects = { descriptors: new Map(), names: new Map(), readers: new Map() };
const EMPTY: TemporaryMark = { objects: NO_OBJECTS, rows: NO_ROWS, bytes: 0 };

/** With this many restored keys the store stops listing them, and every key counts as written. */
const RESTORED_KEYS_MAX = 10_000;

export class TemporaryStore {
  readonly rows = new TemporaryRows();
  /** By `stateId`: numbers of sequences are not transactional. */
  readonly sequenceStates = new Map<string, Uint8Array>();
  readonly #memory: TemporaryMemory;
  readonly #onFirstUse: () => void;
  #objects = NO_OBJECTS;
  #committed = EMPTY;
  /** Keys that the transaction has written with their committed value, or has added and deleted again. */
  readonly #restored = new Set<Key>();
  #bytes = 0;
  #nextId: number = TEMPORARY_IDS.first + 1;
  #version = 0;

  constructor(memory: TemporaryMemory, onFirstUse: () => void) {
    this.#memory = memory;
    this.#onFirstUse = onFirstUse;
  }

  /** Raised by every change of its catalog. */
  get version(): number {
    return this.#version;
  }

  /** It has had objects: the session has its schema from then on. */
  get isInUse(): boolean {
    return this.#version > 0;
  }

  // -- the catalog --------------------------------------------------------------------------------------------

  newId(): number {
    if (this.#nextId < TEMPORARY_IDS.end) return this.#nextId++;
    throw new SqlError(
      SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
      'this session has made too many temporary objects',
    );
  }

  byId(id: number): Descriptor | undefined {
    return this.#objects.descriptors.get(id);
  }

  /** `name`: as the catalog has it. */
  entry(name: string): NameEntry | undefined {
    return this.#objects.names.get(name);
  }

  /** Not the table of an index of this name. */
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

  readersOf(id: number): readonly number[] {
    return this.#objects.readers.get(id) ?? [];
  }

  /** Without a descriptor it goes. */
  write(id: number, descriptor: Descriptor | undefined): void {
    const { descriptors } = this.#objects;
    if (!descriptors.has(id)) {
      if (descriptors.size >= OBJECTS_MAX) {
        const message = `a session can have at most ${OBJECTS_MAX} temporary objects`;
        throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
      }
      this.#hold(this.#bytes + OBJECT_BYTES);
    }
    this.#change({ ...this.#objects, descriptors: withEntry(descriptors, id, descriptor) });
  }

  writeName(name: string, entry: NameEntry | undefined): void {
    this.#change({ ...this.#objects, names: withEntry(this.#objects.names, name, entry) });
  }

  writeUse(id: number, readerId: number, isReading: boolean): void {
    const others = this.readersOf(id).filter((each) => each !== readerId);
    const all = isReading ? [...others, readerId] : others;
    const readers = withEntry(this.#objects.readers, id, all.length === 0 ? undefined : all);
    this.#change({ ...this.#objects, readers });
  }

  #change(objects: Objects): void {
    if (objects === this.#objects) return;
    this.#objects = objects;
    if (this.#version++ === 0) this.#onFirstUse();
  }

  // -- rows and transactions ------------------------------------------------------------------------------------

  /** Without a value the row goes. */
  put(key: Key, value: Uint8Array | undefined): void {
    this.#hold(this.#bytes + entryBytes(key, value));
    this.rows.set(key, value);
    if (this.#restored.size < RESTORED_KEYS_MAX && this.rows.isAsIn(this.#committed.rows, key))
      this.#restored.add(key);
  }

  /** False guarantees that the transaction has neither put nor deleted the key. */
  wrote(key: Key): boolean {
    if (this.#restored.size === RESTORED_KEYS_MAX) return true;
    return this.#restored.has(key) || !this.rows.isAsIn(this.#committed.rows, key);
  }

  mark(): TemporaryMark {
    return { objects: this.#objects, rows: this.rows.state(), bytes: this.#bytes };
  }

  /** Without a mark: to where the transaction began. */
  rollbackTo({ objects, rows, bytes } = this.#committed): void {
    this.#change(objects);
    this.rows.restore(rows);
    this.#hold(Math.min(bytes, this.#bytes));
  }

  /** What there is now stays, as far as ON COMMIT lets it. What nothing refers to any more goes here. */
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
    this.#hold(bytesIn(this.rows.state()) + this.#objects.descriptors.size * OBJECT_BYTES);
    this.#committed = this.mark();
    this.#sweepSequences();
  }

  rollback(): void {
    this.#restored.clear();
    this.rollbackTo();
    this.#sweepSequences();
  }

  /** As a change within the transaction. */
  discard(): void {
    this.#change(NO_OBJECTS);
  }

  /** The session has ended. */
  close(): void {
    this.#committed = EMPTY;
    this.rollback();
  }

  #sweepSequences(): void {
    if (this.sequenceStates.size === 0) return;
    const kept = new Set(this.all().map((each) => (each.kind === 'sequence' ? each.stateId : '')));
    for (const id of this.sequenceStates.keys()) if (!kept.has(id)) this.sequenceStates.delete(id);
  }

  #hold(bytes: number): void {
    if (bytes <= this.#bytes) this.#memory.giveBack(this.#bytes - bytes);
    else if (!this.#memory.take(bytes - this.#bytes)) {
      throw new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
        detail: `A session may keep ${this.#memory.bytesMax} bytes with its temporary tables, and less if the node is short of memory.`,
        hint: 'Drop temporary tables, use a table that is not temporary, or give the node more memory.',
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
