/**
 * Reads and writes large objects in a transaction. It checks no privileges.
 *
 * An object is one row of `objects`, and a row of `pages` for every 2 kB that were written, as in PostgreSQL. Missing
 * bytes read as zeros. Every change locks and rewrites the object's row, so the writers of one object form a queue.
 *
 * `roles` has a row for each role that an object names, so DROP ROLE reads only the rows of its role. It leaves a
 * tombstone there, which every new row of that role reads. Whichever of the two commits later then has a conflict.
 */
import type { KvReads, KvRow, KvTxn, LockOptions } from '../../../base/kv/kv-txn.ts';
import { keyAfter, type Key, type Span } from '../../../base/span.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { Acl } from '../../catalog/roles/acl.ts';
import { ownerOf, type Owned } from '../../catalog/roles/role-privileges.ts';
import { FIRST_OBJECT_ID } from '../../catalog/store/catalog-keys.ts';
import { deleteRow, eachBatch, putRow } from '../../coord/native-rows.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TableCodec } from '../../exec/tables/table-codec.ts';
import type { Row } from '../../types/datum.ts';
import { rolesOfOwned } from '../role-references.ts';
import type { LargeObjectTables } from './tables.ts';

const PAGE_BYTES = 2048;
const LAST_PAGE = 2 ** 31 - 1;
const LAST_OID = 2 ** 32 - 1;
export const OBJECT_BYTES_MAX = LAST_PAGE * PAGE_BYTES;
/** The most bytes that one call returns. */
const READ_BYTES_MAX = 256 << 20;
/** The OID of `pg_largeobject`, by which `pg_description` identifies a large object. */
const CLASS_OID = 2613;
/** No object has this OID. */
const TOMBSTONE = 0;

export interface LargeObject extends Owned {
  readonly oid: number;
  readonly size: number;
}

export function objectOfRow(row: Row): LargeObject {
  const [oid, owner, acl, size] = row as [number, number, string | null, bigint];
  return {
    oid,
    owner,
    acl: acl === null ? undefined : (JSON.parse(acl) as Acl),
    size: Number(size),
  };
}

export function rowOfObject(object: LargeObject): Row {
  const { oid, acl, size } = object;
  return [oid, ownerOf(object), acl === undefined ? null : JSON.stringify(acl), BigInt(size)];
}

/** Returns the roles that the object names, except for those that cannot be dropped. */
export function rolesOf(object: LargeObject | undefined): readonly number[] {
  const all = object === undefined ? [] : Array.from(rolesOfOwned(object), ({ role }) => role);
  return [...new Set(all)].filter((role) => role >= FIRST_OBJECT_ID);
}

export function noLargeObject(oid: number): never {
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `large object ${oid} does not exist`);
}

interface StorePorts {
  readonly txn: KvTxn;
  readonly lock: LockOptions;
  yieldIfDue(): Steps<void>;
}

export class LargeObjectStore {
  readonly #tables: LargeObjectTables;
  readonly #ports: StorePorts;
  readonly #txn: KvTxn;

  constructor(tables: LargeObjectTables, ports: StorePorts) {
    this.#tables = tables;
    this.#ports = ports;
    this.#txn = ports.txn;
  }

  *find(oid: number, reads: KvReads = this.#txn): Steps<LargeObject | undefined> {
    const row = yield* getRow(reads, this.#tables.objects, [oid]);
    return row && objectOfRow(row);
  }

  /** Like `find`, but waits for the object's writers. Every change of an existing object must begin with this. */
  *lock(oid: number): Steps<LargeObject | undefined> {
    const { objects } = this.#tables;
    const key = objects.primaryKey([oid]);
    const [row] = yield* wait(this.#txn.lock([key], objects.fence, this.#ports.lock));
    return row?.value && objectOfRow(objects.readRow({ key, value: row.value }));
  }

  /** Creates an object, or changes its owner and privileges. */
  *save(before: LargeObject | undefined, after: LargeObject): Steps<void> {
    yield* this.#updateRoles(after.oid, rolesOf(before), rolesOf(after));
    yield* putRow(this.#txn, this.#tables.objects, rowOfObject(after));
  }

  *remove(object: LargeObject): Steps<void> {
    const { oid } = object;
    yield* this.#removePages(oid, 0);
    yield* this.setComment(oid, undefined);
    yield* this.#updateRoles(oid, rolesOf(object), []);
    yield* deleteRow(this.#txn, this.#tables.objects, [oid]);
  }

  /** Returns up to `count` bytes. */
  *read(
    { oid, size }: LargeObject,
    offset: number,
    count: number,
    reads: KvReads = this.#txn,
  ): Steps<Uint8Array> {
    const length = Math.max(0, Math.min(count, size - offset));
    if (length > READ_BYTES_MAX) {
      const hint = 'Read the object in smaller parts.';
      throw new SqlError(
        SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
        'large object read request is too large',
        { hint },
      );
    }
    requireHeap(length);
    const bytes = Buffer.alloc(length);
    if (length === 0) return bytes;
    const { pages } = this.#tables;
    const span = spanOf(pages, oid, pageAt(offset), pageAt(offset + length - 1));
    yield* this.#eachRow(reads, pages, span, (row) => {
      const [, page, data] = pages.readRow(row) as [number, number, Uint8Array];
      const at = page * PAGE_BYTES - offset;
      bytes.set(data.subarray(Math.max(0, -at), length - at), Math.max(0, at));
      return wait(undefined);
    });
    return bytes;
  }

  *write(object: LargeObject, offset: number, bytes: Uint8Array): Steps<void> {
    if (bytes.length === 0) return;
    const end = offset + bytes.length;
    if (end > OBJECT_BYTES_MAX) {
      const message = `invalid large object write request size: ${bytes.length}`;
      throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
    }
    for (let page = pageAt(offset); page * PAGE_BYTES < end; page++) {
      yield* this.#ports.yieldIfDue();
      const start = page * PAGE_BYTES;
      const at = Math.max(0, offset - start);
      const part = bytes.subarray(start + at - offset, start + PAGE_BYTES - offset);
      let data = part;
      if (part.length < PAGE_BYTES) {
        const old = yield* this.#page(object, page);
        data = resized(old, Math.max(old.length, at + part.length));
        data.set(part, at);
      }
      yield* putRow(this.#txn, this.#tables.pages, [object.oid, page, data]);
    }
    yield* this.#setSize(object, Math.max(object.size, end));
  }

  *truncate(object: LargeObject, size: number): Steps<void> {
    const page = pageAt(size);
    const data = resized(yield* this.#page(object, page), size % PAGE_BYTES);
    yield* this.#removePages(object.oid, page);
    yield* putRow(this.#txn, this.#tables.pages, [object.oid, page, data]);
    yield* this.#setSize(object, size);
  }

  *comment(oid: number): Steps<string | undefined> {
    const row = yield* getRow(this.#txn, this.#tables.comments, [oid, CLASS_OID, 0]);
    return row?.[3] as string | undefined;
  }

  *setComment(oid: number, text: string | undefined): Steps<void> {
    const { comments } = this.#tables;
    const row = [oid, CLASS_OID, 0, text ?? null];
    if (text !== undefined) yield* putRow(this.#txn, comments, row);
    // A needless delete would conflict with every transaction that has read `pg_description`.
    else if ((yield* this.comment(oid)) !== undefined) yield* deleteRow(this.#txn, comments, row);
  }

  /** Visits the OIDs of the objects that a role owns, or on which it has received or granted a privilege. */
  eachOfRole(role: number, visit: (oid: number) => Steps<void>): Steps<void> {
    const { roles } = this.#tables;
    const span = spanOf(roles, role, TOMBSTONE + 1, LAST_OID);
    return this.#eachRow(this.#txn, roles, span, (row) => visit(roles.readRow(row)[1] as number));
  }

  markRoleDropped(role: number): Steps<void> {
    return putRow(this.#txn, this.#tables.roles, [role, TOMBSTONE]);
  }

  *#updateRoles(oid: number, before: readonly number[], after: readonly number[]): Steps<void> {
    const { roles } = this.#tables;
    for (const role of before)
      if (!after.includes(role)) yield* deleteRow(this.#txn, roles, [role, oid]);
    for (const role of after.filter((each) => !before.includes(each))) {
      if ((yield* getRow(this.#txn, roles, [role, TOMBSTONE])) !== undefined)
        throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `role ${role} was concurrently dropped`);
      yield* putRow(this.#txn, roles, [role, oid]);
    }
  }

  #setSize(object: LargeObject, size: number): Steps<void> {
    return putRow(this.#txn, this.#tables.objects, rowOfObject({ ...object, size }));
  }

  *#page({ oid, size }: LargeObject, page: number): Steps<Uint8Array> {
    const row =
      page * PAGE_BYTES < size
        ? yield* getRow(this.#txn, this.#tables.pages, [oid, page])
        : undefined;
    return (row?.[2] as Uint8Array | undefined) ?? new Uint8Array();
  }

  #removePages(oid: number, from: number): Steps<void> {
    const { pages } = this.#tables;
    const span = spanOf(pages, oid, from, LAST_PAGE);
    return this.#eachRow(this.#txn, pages, span, ({ key }) =>
      wait(this.#txn.delete(key, pages.fence)),
    );
  }

  #eachRow(
    reads: KvReads,
    table: TableCodec,
    span: Span,
    visit: (row: KvRow) => Steps<void>,
  ): Steps<void> {
    return eachBatch(reads, table, span, (rows) => this.#visitAll(rows, visit));
  }

  *#visitAll(rows: readonly KvRow[], visit: (row: KvRow) => Steps<void>): Steps<void> {
    for (const row of rows) {
      yield* this.#ports.yieldIfDue();
      yield* visit(row);
    }
  }
}

function* getRow(reads: KvReads, table: TableCodec, keyColumns: Row): Steps<Row | undefined> {
  const key: Key = table.primaryKey(keyColumns);
  const value = yield* wait(reads.get(key, table.fence));
  return value && table.readRow({ key, value });
}

/** Returns the span from the key `(id, first)` up to and including `(id, last)`. */
function spanOf(table: TableCodec, id: number, first: number, last: number): Span {
  return { start: table.primaryKey([id, first]), end: keyAfter(table.primaryKey([id, last])) };
}

function pageAt(offset: number): number {
  return Math.floor(offset / PAGE_BYTES);
}

/** Returns a copy that is cut, or padded with zeros. */
function resized(bytes: Uint8Array, length: number): Uint8Array {
  const copy = Buffer.alloc(length);
  copy.set(bytes.subarray(0, length));
  return copy;
}
