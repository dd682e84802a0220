/**
 * A row program that consists of data only: the writes of a statement, and the conditions under which it would make
 * them. An INSERT almost always finds its keys unused and its referenced rows present. So the gateway runs it on that
 * assumption, and the leader checks the assumption in the step that commits the writes. The leader needs no plan.
 *
 *   an empty plan key, table id and version
 *   the keys that must be unused; the writes; the keys that must have a row, each with its table id and version
 *
 * A leader of an older release finds no plan for the empty key, and refuses the program.
 */
import { ByteReader, ByteWriter } from '../bytes.ts';
import type { MaybePromise } from '../maybe-promise.ts';
import { isPromise } from '../maybe-promise.ts';
import type { Key } from '../span.ts';
import { TS_ZERO, type Timestamp } from '../timestamp.ts';
import type { FencedKey, KvTxn, LockedRow, RowProgram, TableFence } from './kv-client.ts';
import { KvError } from './kv-errors.ts';
import { ProgramTxn, notInProgram } from './program-txn.ts';

/** A statement with more or larger writes runs as an ordinary transaction. */
const WRITES_MAX = 128;
const BYTES_MAX = 1 << 20;
const CLAIM = { strength: 'update', wait: 'block', timeoutMs: 0, isClaim: true } as const;

interface Put {
  readonly key: Key;
  readonly value: Uint8Array;
}

interface Recorded {
  readonly table: TableFence;
  readonly unused: readonly Key[];
  readonly puts: readonly Put[];
  readonly present: readonly FencedKey[];
}

/** The transaction in which the gateway runs the statement. It reads nothing, and records its assumptions instead. */
export class WriteRecorder extends ProgramTxn implements KvTxn, Recorded {
  readonly table: TableFence;
  readonly unused: Key[] = [];
  readonly puts: Put[] = [];
  readonly present: FencedKey[] = [];
  #bytes = 0;

  constructor(table: TableFence) {
    super();
    this.table = table;
  }

  lock(keys: readonly Key[]): LockedRow[] {
    this.unused.push(...keys);
    return keys.map((key) => ({ key, value: undefined }));
  }

  override haveRows(keys: readonly Key[], table: TableFence): readonly boolean[] {
    for (const key of keys) this.present.push({ key, table });
    return keys.map(() => true);
  }

  put(key: Key, value: Uint8Array): void {
    this.#bytes += key.length + value.length;
    if (this.puts.push({ key, value }) > WRITES_MAX || this.#bytes > BYTES_MAX) notInProgram();
  }

  get(): never {
    return notInProgram();
  }

  getMany(): never {
    return notInProgram();
  }

  delete(): never {
    return notInProgram();
  }
}

const writer = new ByteWriter(512);

export class CheckedWrites implements RowProgram {
  readonly table: TableFence;
  readonly lockTimeoutMs: number;
  commitTs = TS_ZERO;
  readonly #recorded: Recorded;

  constructor(recorded: Recorded, lockTimeoutMs: number) {
    this.table = recorded.table;
    this.lockTimeoutMs = lockTimeoutMs;
    this.#recorded = recorded;
  }

  /** Returns undefined if the bytes are another kind of program. May throw `ByteDecodeError`. */
  static decode(bytes: Uint8Array): CheckedWrites | undefined {
    const reader = new ByteReader(bytes);
    if (reader.varint() !== 0) return undefined;
    const list = <T>(read: () => T): T[] => {
      const items: T[] = [];
      for (let count = reader.varint(); count > 0; count--) items.push(read());
      return items;
    };
    const table = readFence(reader);
    const unused = list(() => reader.key());
    const puts = list(() => ({ key: reader.key(), value: reader.bytes() }));
    const present = list(() => ({ key: reader.key(), table: readFence(reader) }));
    return new CheckedWrites({ table, unused, puts, present }, 0);
  }

  run(txn: KvTxn): MaybePromise<boolean> {
    try {
      return this.#write(txn);
    } catch (error) {
      if (error instanceof KvError) return false;
      throw error;
    }
  }

  onCommitted(ts: Timestamp): void {
    this.commitTs = ts;
  }

  /** A call that has to wait abandons the run, so a promise is only passed on. */
  #write(txn: KvTxn): MaybePromise<boolean> {
    const { table, unused, puts, present } = this.#recorded;
    const rows = unused.length === 0 ? [] : txn.lock(unused, table, CLAIM);
    if (isPromise(rows)) return rows.then(() => false);
    if (rows.some(({ value }) => value !== undefined)) return false;
    for (const { key, value } of puts) {
      const written = txn.put(key, value, table);
      if (isPromise(written)) return written.then(() => false);
    }
    // These checks come last, because a row may reference itself.
    for (const { key, table: referenced } of present) {
      const found = txn.haveRows([key], referenced);
      if (isPromise(found)) return found.then(() => false);
      if (found[0] !== true) return false;
    }
    return true;
  }

  encode(): Uint8Array {
    const { table, unused, puts, present } = this.#recorded;
    const out = writer;
    out.reset();
    out.varint(0);
    writeFence(out, table);
    out.varint(unused.length);
    for (const key of unused) out.key(key);
    out.varint(puts.length);
    for (const { key, value } of puts) {
      out.key(key);
      out.bytes(value);
    }
    out.varint(present.length);
    for (const { key, table: referenced } of present) {
      out.key(key);
      writeFence(out, referenced);
    }
    return out.copy();
  }
}

function writeFence(out: ByteWriter, { tableId, version }: TableFence): void {
  out.varint(tableId);
  out.varint(version);
}

function readFence(reader: ByteReader): TableFence {
  return { tableId: reader.varint(), version: reader.varint() };
}
