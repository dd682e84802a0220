/**
 * Adds the detail and the hint to a 40001: what changed, which statement had read it, and what would avoid the
 * conflict. The primary message stays PostgreSQL's, because drivers and users search for it. An abort that no
 * concurrent write has caused already has its own texts (from-kv.ts).
 */
import { ByteDecodeError } from '../../../base/bytes.ts';
import type { Key, Span } from '../../../base/span.ts';
import {
  isExistenceCheck,
  keyAfter,
  prefixSpan,
  spanContains,
  spanCovers,
} from '../../../base/span.ts';
import { CATALOG_SPAN, ROW_END, indexPrefix, tableIdOf } from '../../../base/kv/keyspace.ts';
import {
  BlockedCommit,
  LeaderChange,
  ReadConflict,
  SchemaMismatch,
  KvError,
} from '../../../base/kv/kv-errors.ts';
import type { IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import { RETRY_HINT, isSerializationFailure } from '../../errors/sql-error.ts';
import { keyText } from '../../exec/constraints/constraint-details.ts';
import { IndexCodec } from '../../exec/tables/table-codec.ts';
import { compileKeyDecoder, keyKeepsValue } from '../../rowcodec/row-key.ts';
import type { Datum } from '../../types/datum.ts';
import type { SessionContext, PrivilegeContext, SessionWith } from '../state/session-context.ts';
import type { BlockStatement } from './block-statement.ts';
import { cachedTable, conflictTableId, readerOf } from './conflict-site.ts';
import { replayFailureOf } from './replay-failure.ts';
import type { Steps } from '../../../base/steps.ts';
import { newestAnywhere } from '../../catalog/store/catalog-reads.ts';
import { hidePasswords, mayContainPassword } from '../../../base/hide-passwords.ts';
import { shortenStatement } from '../../../base/shorten-statement.ts';
import { modeSetting } from '../../catalog/tables/concurrency-mode.ts';
import { isIntervalKey } from '../../exec/indexes/interval-keys.ts';

/** The most tables that a message lists if the invalidated read is not known. */
const TABLES_MAX = 5;
const STATEMENT_SHOWN_MAX = 1024;

const ADVICE = {
  row: 'Read the row with SELECT ... FOR UPDATE, so that other writers wait. If it may not exist yet, use INSERT ... ON CONFLICT.',
  range:
    'Read the rows with SELECT ... FOR UPDATE. To make inserts wait too, let every writer lock a common parent row first.',
  lockedRow:
    'A statement locks only the rows that it finds. If the row may not exist yet, create it first with INSERT ... ON CONFLICT.',
  lockedRange:
    'A statement locks only the rows that it finds. To make inserts wait too, let every writer lock a common parent row first.',
  table:
    "An index that matches the statement's condition would let it read fewer rows. If it needs all rows, use LOCK TABLE first.",
  mode: "To make transactions take turns, set concurrency_mode = 'serial' for the database or its tables.",
  lostTurn:
    "With concurrency_mode = 'serial', a block loses its turn if it is idle for longer than reservation_timeout.",
  sequence: 'Change a sequence in a short transaction, or while it is not in use.',
  catalog: 'Run schema changes one at a time.',
} as const;

/** Matches a statement that locks the rows that it finds. */
const LOCKING = /^\s*(?:update|delete|merge)\b|\bfor\s+(?:(?:no\s+key\s+)?update|share)\b/i;

interface Explanation {
  /** Complete sentences. */
  readonly what: string;
  readonly advice?: string | undefined;
}

export function explainConflict(
  ctx: PrivilegeContext &
    SessionWith<'statement' | 'shared.catalogCache' | 'shared.statementCounts'>,
  failure: SqlError,
): SqlError {
  const { cause } = failure;
  if (cause instanceof LeaderChange || cause instanceof BlockedCommit) return failure;
  const table = cachedTable(ctx.shared, conflictTableId(failure));
  const reader = readerOf(failure);
  let explanation: Explanation;
  if (cause instanceof ReadConflict) explanation = explanationOf(ctx, cause, reader);
  else if (cause instanceof SchemaMismatch) {
    explanation = {
      what: `Another transaction changed the definition of ${tableName(ctx, cause.tableId)}.`,
    };
  } else if (failure.detail !== undefined) explanation = { what: failure.detail };
  else return failure;
  const { what, advice } = explanation;
  const lines = [what];
  if (reader !== undefined) lines.push(`It was read by: ${shownText(ctx, reader)}`);
  const replay = replayFailureOf(cause);
  if (replay?.kind === 'refused')
    lines.push(`The transaction could not be replayed because ${replay.reason}.`);
  else if (replay !== undefined && replay.statement !== reader) {
    lines.push(`A replay gave a different result for: ${shownText(ctx, replay.statement)}`);
  }
  const isOfSchema =
    cause instanceof SchemaMismatch || advice === ADVICE.catalog || advice === ADVICE.sequence;
  const isSerial = table !== undefined && modeSetting(table, ctx.roles) === 'serial';
  const modeAdvice = !isOfSchema && (isSerial ? ADVICE.lostTurn : ADVICE.mode);
  return failure.with({
    schema: table?.schema,
    table: table?.name,
    detail: lines.join('\n'),
    hint: [advice, modeAdvice, RETRY_HINT].filter(Boolean).join(' '),
  });
}

function explanationOf(
  ctx: PrivilegeContext & SessionWith<'statement' | 'shared.catalogCache'>,
  { key, read, tableIds }: ReadConflict,
  reader: BlockStatement | undefined,
): Explanation {
  if (key === undefined) return unknownRead(ctx, tableIds);
  const id = tableIdOf(key);
  if (id === undefined) return outsideTables(ctx, key);
  const table = cachedTable(ctx.shared, id);
  const name = tableName(ctx, id);
  const index =
    table &&
    [table.primary, ...table.indexes].find((each) => key.startsWith(indexPrefix(id, each.id)));
  if (table === undefined || index === undefined || read === undefined) {
    return { what: `Another transaction changed ${name} after this transaction read it.` };
  }
  const values = reader && visibleKey(ctx, reader, { table, index, key });
  const row = values === undefined ? 'a row' : `the row with key ${values}`;
  if (isExistenceCheck(read)) {
    return {
      what: `Another transaction deleted ${row} of ${name} after a foreign key check found it.`,
    };
  }
  const changed = `Another transaction wrote ${row} in ${name} after this transaction`;
  const indexName = hasHiddenKey(table, index) ? 'its row ids' : `index "${index.name}"`;
  const isLocking = LOCKING.test(reader?.text ?? '');
  if (isPoint(read))
    return {
      what: `${changed} looked up that row in ${indexName}.`,
      advice: isLocking ? ADVICE.lockedRow : ADVICE.row,
    };
  if (!spanCovers(read, prefixSpan(indexPrefix(id, index.id)))) {
    return {
      what: `${changed} scanned a range of ${indexName}.`,
      advice: isLocking ? ADVICE.lockedRange : ADVICE.range,
    };
  }
  const whole = index === table.primary ? 'the whole table' : `all of ${indexName}`;
  return { what: `${changed} scanned ${whole}.`, advice: ADVICE.table };
}

function unknownRead(
  ctx: SessionWith<'shared.catalogCache'>,
  tableIds: readonly number[],
): Explanation {
  const what =
    'Another transaction changed data that this transaction read or wrote. The exact place is not known.';
  if (tableIds.length === 0) return { what };
  const names = tableIds.slice(0, TABLES_MAX).map((id) => tableName(ctx, id));
  if (tableIds.length > TABLES_MAX) names.push(`${tableIds.length - TABLES_MAX} more`);
  return { what: `${what} This transaction read ${names.join(', ')}.` };
}

function outsideTables({ shared }: SessionWith<'shared.catalogCache'>, key: Key): Explanation {
  const changed = (object: string): string =>
    `Another transaction changed ${object} after this transaction read it.`;
  if (spanContains(shared.catalogCache.keys.span('sequences'), key)) {
    return { what: changed('the state of a sequence'), advice: ADVICE.sequence };
  }
  if (spanContains(CATALOG_SPAN, key))
    return { what: changed('the system catalog'), advice: ADVICE.catalog };
  return { what: changed('internal data') };
}

function isPoint({ start, end }: Span): boolean {
  return end === keyAfter(start);
}

function hasHiddenKey({ columns }: TableDescriptor, index: IndexDescriptor): boolean {
  return index.columns.some(({ columnId }) =>
    columns.some(({ id, isHidden }) => isHidden && id === columnId),
  );
}

function tableName(ctx: SessionWith<'shared.catalogCache'>, id: number): string {
  const table = cachedTable(ctx.shared, id);
  return table === undefined ? `the table with OID ${id}` : `table "${table.name}"`;
}

function shownText(ctx: SessionWith<'shared.statementCounts'>, statement: BlockStatement): string {
  return shortenStatement(withoutPasswords(ctx, statement), STATEMENT_SHOWN_MAX);
}

/** Applications log their errors, so a statement that may contain a password is shown without its constants. */
function withoutPasswords(
  { shared }: SessionWith<'shared.statementCounts'>,
  { text }: BlockStatement,
): string {
  if (mayContainPassword(text)) return hidePasswords(text.trim());
  return /\bpassword\b/i.test(text) ? shared.statementCounts.names.ofText(text).text : text.trim();
}

/**
 * Formats a key as `(a, b)=(1, x)`, if it can be decoded exactly and may be shown. A failed COMMIT has already undone
 * SET LOCAL ROLE, so the current role is not enough. The roles that ran the reading statement and the failing statement
 * must be allowed to read the key too.
 */
function visibleKey(
  ctx: PrivilegeContext & Pick<SessionContext, 'statement'>,
  reader: BlockStatement,
  { table, index, key }: { table: TableDescriptor; index: IndexDescriptor; key: Key },
): string | undefined {
  if (index.isInverted || hasHiddenKey(table, index) || !key.endsWith(ROW_END)) return undefined;
  const { columns, prefix } = new IndexCodec(table, index);
  const types = columns.map(({ type }) => type);
  if (!types.every(keyKeepsValue) || isIntervalKey(key, prefix.length)) return undefined;
  const values: Datum[] = [];
  try {
    const end = compileKeyDecoder(columns, [...columns.keys()])(key, prefix.length, values);
    if (end >= key.length) return undefined;
  } catch (error) {
    // A leader may report the start of a scanned span, which can end before the last column.
    if (error instanceof ByteDecodeError) return undefined;
    throw error;
  }
  const { format, clientUser } = ctx.settings.config;
  const texts = [reader.user, ctx.statement?.user ?? clientUser, clientUser].map((user) => {
    const userPrivileges = user.isSuperuser ? undefined : privilegesOfRole(ctx.roles, user.oid);
    if (userPrivileges?.canUse(table.schema) === false) return undefined;
    return keyText(table, { columns: index.columns, types, values }, { ...format, userPrivileges });
  });
  return texts.includes(undefined) ? undefined : texts[0];
}

/**
 * Loads the table of a conflict into the node's cache, so that it can be named. A block that changes the schema reads
 * descriptors without caching them. If the catalog is unavailable, the table stays unnamed.
 */
export function* cacheConflictTable(
  ctx: SessionWith<'signal' | 'shared.catalogCache' | 'shared.kv'>,
  error: unknown,
): Steps<void> {
  const { kv, catalogCache } = ctx.shared;
  const id = isSerializationFailure(error) ? conflictTableId(error) : undefined;
  if (id === undefined || catalogCache.byStorageId(id) !== undefined) return;
  try {
    const found = yield* newestAnywhere(kv, id, ctx.signal);
    if (found?.database === catalogCache.database) catalogCache.put(found.descriptor);
  } catch (failure) {
    if (!(failure instanceof KvError)) throw failure;
  }
}
