/**
 * Size functions such as `pg_relation_size`. They report the keys and values of the live rows in one replica, before
 * compression. A table's rows are stored in its primary key, so that index has no size of its own. Views, sequences and
 * system catalogs have size zero.
 */
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import type { Span } from '../../../base/span.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Value } from '../../types/datum.ts';
import { INT8, NAME, OID, REGCLASS, TEXT } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { CatalogContext, ServerContext } from '../eval-context.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { FIRST_DATABASE_NAMES } from './databases.ts';
import type { StoredSpans } from '../catalog-lookups.ts';

const OPTIONS = { volatility: 'stable', asksForNames: true } as const;
const FORKS = ['main', 'fsm', 'vm', 'init'];
const EVERYTHING: readonly Span[] = [{ start: KEY_MIN, end: KEY_MAX }];
/** OID of `pg_default`, which contains all tables. `pg_global` is empty. */
const DEFAULT_TABLESPACE = 1663;
const TABLESPACES = new Map([
  ['pg_default', DEFAULT_TABLESPACE],
  ['pg_global', 1664],
]);

export const BLOCK_BYTES = 8192;

/** Rounds each span up to whole blocks. Tools divide the size by `block_size`, and skip a table without blocks. */
function sizeOf(spans: readonly Span[], ctx: ServerContext): bigint {
  // This call measures all spans in one request.
  if (ctx.bytesIn(spans) === 0) return 0n;
  const blocks = spans.reduce((sum, span) => sum + Math.ceil(ctx.bytesIn([span]) / BLOCK_BYTES), 0);
  return BigInt(blocks * BLOCK_BYTES);
}

/** Declares a function that measures a relation. The result is NULL if the relation does not exist. */
function relationSizeFunction(
  name: string,
  spansIn: (spans: StoredSpans) => readonly Span[],
): FunctionEntry {
  const size = (relation: number, ctx: CatalogContext & ServerContext): bigint | null => {
    const spans = ctx.objectNames.spansOf(relation);
    return spans === null ? null : sizeOf(spansIn(spans), ctx);
  };
  return entry(name, [REGCLASS], INT8, size, OPTIONS);
}

function forkSizeFunction(): FunctionEntry {
  const size = (
    relation: number,
    fork: string,
    ctx: CatalogContext & ServerContext,
  ): bigint | null => {
    if (!FORKS.includes(fork)) {
      throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, 'invalid fork name', {
        hint: 'Valid fork names are "main", "fsm", "vm", and "init".',
      });
    }
    const spans = ctx.objectNames.spansOf(relation);
    if (spans === null) return null;
    return fork === 'main' ? sizeOf(spans.own, ctx) : 0n;
  };
  return entry('pg_relation_size', [REGCLASS, TEXT], INT8, size, OPTIONS);
}

function totalSizeFunction<T extends Value>(
  name: string,
  type: SqlType<T>,
  spansOf: (given: T) => readonly Span[] | undefined,
): FunctionEntry {
  const size = (given: T, ctx: CatalogContext & ServerContext): bigint | null => {
    const spans = spansOf(given);
    return spans === undefined ? null : BigInt(ctx.bytesIn(spans));
  };
  return entry(name, [type], INT8, size, { volatility: 'stable' });
}

function databaseSizeFunction(type: SqlType<number | string>): FunctionEntry {
  const size = (given: number | string, ctx: CatalogContext & ServerContext): bigint | null => {
    const rows = ctx.serverRows('pg_stat_get_database_sizes').map(({ elements }) => elements);
    const [, name, bytes] = rows.find((row) => row[type === OID ? 0 : 1] === given) ?? [];
    if (typeof bytes === 'bigint') return bytes;
    if (name === undefined && type === OID) return null;
    if (typeof name === 'string') {
      const message = `permission denied for database ${name}`;
      throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message);
    }
    if (FIRST_DATABASE_NAMES[1] === given) return size(FIRST_DATABASE_NAMES[0], ctx);
    const message = `database "${given}" does not exist`;
    throw new SqlError(SQLSTATE.INVALID_CATALOG_NAME, message);
  };
  return entry('pg_database_size', [type], INT8, size, { volatility: 'stable' });
}

function tablespace(oid: number): readonly Span[] | undefined {
  if (![...TABLESPACES.values()].includes(oid)) return undefined;
  return oid === DEFAULT_TABLESPACE ? EVERYTHING : [];
}

export const STORED_SIZE_FUNCTIONS: readonly FunctionEntry[] = [
  relationSizeFunction('pg_relation_size', ({ own }) => own),
  forkSizeFunction(),
  relationSizeFunction('pg_table_size', ({ own }) => own),
  relationSizeFunction('pg_indexes_size', ({ indexes }) => indexes),
  relationSizeFunction('pg_total_relation_size', ({ own, indexes }) => [...own, ...indexes]),
  databaseSizeFunction(OID),
  databaseSizeFunction(NAME),
  totalSizeFunction('pg_tablespace_size', OID, (oid) => tablespace(oid)),
  totalSizeFunction('pg_tablespace_size', NAME, (name) => {
    const oid = TABLESPACES.get(name);
    if (oid !== undefined) return tablespace(oid);
    const message = `tablespace "${name}" does not exist`;
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
  }),
];
