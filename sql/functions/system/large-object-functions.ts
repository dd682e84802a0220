/** The functions for large objects. The session implements them (sql/session/large-objects). */
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { BOOL, BYTEA, INT4, INT8, NAME, OID, TEXT, VOID } from '../../types/sql-type.ts';
import { entry, type FunctionEntry } from '../function-entry.ts';

const VOLATILE = { volatility: 'volatile' } as const;
const OF_CATALOG = { volatility: 'stable', asksForNames: true } as const;
const SEEK_CUR = 1;

export const LARGE_OBJECT_FUNCTIONS: readonly FunctionEntry[] = [
  entry('lo_creat', [INT4], OID, (_mode, ctx) => ctx.largeObjects.create('lo_creat', 0), VOLATILE),
  entry('lo_create', [OID], OID, (oid, ctx) => ctx.largeObjects.create('lo_create', oid), VOLATILE),
  entry(
    'lo_from_bytea',
    [OID, BYTEA],
    OID,
    (oid, bytes, ctx) => ctx.largeObjects.create('lo_from_bytea', oid, bytes),
    VOLATILE,
  ),
  entry('lo_unlink', [OID], INT4, (oid, ctx) => (ctx.largeObjects.unlink(oid), 1), VOLATILE),
  entry('lo_get', [OID], BYTEA, (oid, ctx) => ctx.largeObjects.get(oid, 0n, Infinity), VOLATILE),
  entry(
    'lo_get',
    [OID, INT8, INT4],
    BYTEA,
    (oid, offset, count, ctx) => ctx.largeObjects.get(oid, offset, count),
    VOLATILE,
  ),
  entry(
    'lo_put',
    [OID, INT8, BYTEA],
    VOID,
    (oid, offset, bytes, ctx) => (ctx.largeObjects.put(oid, offset, bytes), ''),
    VOLATILE,
  ),
  entry(
    'lo_open',
    [OID, INT4],
    INT4,
    (oid, mode, ctx) => ctx.largeObjects.open(oid, mode),
    VOLATILE,
  ),
  entry('lo_close', [INT4], INT4, (fd, ctx) => (ctx.largeObjects.close(fd), 0), VOLATILE),
  entry('loread', [INT4, INT4], BYTEA, (fd, n, ctx) => ctx.largeObjects.read(fd, n), VOLATILE),
  entry(
    'lowrite',
    [INT4, BYTEA],
    INT4,
    (fd, bytes, ctx) => (ctx.largeObjects.write(fd, bytes), bytes.length),
    VOLATILE,
  ),
  entry(
    'lo_lseek',
    [INT4, INT4, INT4],
    INT4,
    (fd, offset, whence, ctx) =>
      asInt4('lo_lseek', fd, ctx.largeObjects.seek(fd, BigInt(offset), whence)),
    VOLATILE,
  ),
  entry(
    'lo_lseek64',
    [INT4, INT8, INT4],
    INT8,
    (fd, offset, whence, ctx) => BigInt(ctx.largeObjects.seek(fd, offset, whence)),
    VOLATILE,
  ),
  entry(
    'lo_tell',
    [INT4],
    INT4,
    (fd, ctx) => asInt4('lo_tell', fd, ctx.largeObjects.seek(fd, 0n, SEEK_CUR)),
    VOLATILE,
  ),
  entry(
    'lo_tell64',
    [INT4],
    INT8,
    (fd, ctx) => BigInt(ctx.largeObjects.seek(fd, 0n, SEEK_CUR)),
    VOLATILE,
  ),
  entry(
    'lo_truncate',
    [INT4, INT4],
    INT4,
    (fd, size, ctx) => (ctx.largeObjects.truncate('lo_truncate', fd, BigInt(size)), 0),
    VOLATILE,
  ),
  entry(
    'lo_truncate64',
    [INT4, INT8],
    INT4,
    (fd, size, ctx) => (ctx.largeObjects.truncate('lo_truncate64', fd, size), 0),
    VOLATILE,
  ),
  entry('lo_import', [TEXT], OID, refuseServerFile, VOLATILE),
  entry('lo_import', [TEXT, OID], OID, refuseServerFile, VOLATILE),
  entry('lo_export', [OID, TEXT], INT4, refuseServerFile, VOLATILE),
  entry(
    'has_largeobject_privilege',
    [OID, TEXT],
    BOOL,
    (oid, list, ctx) => ctx.largeObjects.hasPrivilege(undefined, oid, list),
    OF_CATALOG,
  ),
  ...[NAME, OID].map((type) =>
    entry(
      'has_largeobject_privilege',
      [type, OID, TEXT],
      BOOL,
      (role, oid, list, ctx) => ctx.largeObjects.hasPrivilege(role, oid, list),
      OF_CATALOG,
    ),
  ),
];

export const LARGE_OBJECT_NAMES: ReadonlySet<string> = new Set(
  LARGE_OBJECT_FUNCTIONS.map(({ name }) => name),
);

function asInt4(caller: string, fd: number, position: number): number {
  if (position < 2 ** 31) return position;
  const message = `${caller} result out of range for large-object descriptor ${fd}`;
  throw new SqlError(SQLSTATE.NUMERIC_VALUE_OUT_OF_RANGE, message);
}

function refuseServerFile(): never {
  throw notSupported(
    'importing or exporting a large object as a file on the server is not supported',
    "Use psql's \\lo_import and \\lo_export, or the functions lo_from_bytea and lo_get.",
  );
}
