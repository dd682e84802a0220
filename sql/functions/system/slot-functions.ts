/** The functions on replication slots and positions. They check their arguments, and the session does the work. */
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { listArray } from '../../types/arrays/array.ts';
import { columnOfText } from '../../types/column-text.ts';
import type { ArrayValue } from '../../types/datum.ts';
import { LSN_BIAS, PG_LSN } from '../../types/modules/positions.ts';
import type { SqlType } from '../../types/sql-type.ts';
import {
  BOOL,
  BYTEA,
  INT4,
  NAME,
  TEXT,
  TIMESTAMPTZ,
  VOID,
  recordOf,
} from '../../types/sql-type.ts';
import type { EvalContext } from '../eval-context.ts';
import type { FunctionEntry, SetEntry } from '../function-entry.ts';
import { entry, setEntry } from '../function-entry.ts';
import type { ChangesRequest, SlotChange } from '../session-hooks.ts';
import { optional, variadic } from '../signature.ts';

const VOLATILE = { volatility: 'volatile' } as const;

function record(columns: string): SqlType<ArrayValue> {
  return recordOf(columns.split(' ').map(columnOfText));
}

const NEW_SLOT = record('slot_name:name lsn:pg_lsn');

function slotAt(name: string, lsn: bigint): ArrayValue {
  return listArray([name, lsn - LSN_BIAS]);
}

/** Every commit is durable, so the argument `flush` changes nothing. */
function emitMessage(
  isTransactional: boolean,
  prefix: string,
  given: string | Uint8Array,
  _flush: boolean | undefined,
  ctx: EvalContext,
): bigint {
  const content = typeof given === 'string' ? Buffer.from(given) : given;
  return ctx.slots.emit({ isTransactional, prefix, content }) - LSN_BIAS;
}

export const SLOT_FUNCTIONS: readonly FunctionEntry[] = [
  ...['pg_current_wal_lsn', 'pg_current_wal_flush_lsn', 'pg_current_wal_insert_lsn'].map((name) =>
    entry(name, [], PG_LSN, (ctx) => ctx.slots.currentPosition() - LSN_BIAS, VOLATILE),
  ),
  // These are NULL on a primary. Monitoring queries name them in a CASE on `pg_is_in_recovery()`.
  entry('pg_last_xact_replay_timestamp', [], TIMESTAMPTZ, () => null, VOLATILE),
  ...['pg_last_wal_receive_lsn', 'pg_last_wal_replay_lsn'].map((name) =>
    entry(name, [], PG_LSN, () => null, VOLATILE),
  ),
  entry(
    'pg_create_logical_replication_slot',
    [NAME, NAME, optional(BOOL), optional(BOOL)],
    NEW_SLOT,
    (name, plugin, temporary, twoPhase, ctx) => {
      const flags = { isTemporary: temporary === true, isTwoPhase: twoPhase === true };
      return slotAt(name, ctx.slots.create({ name, plugin, ...flags }));
    },
    VOLATILE,
  ),
  entry(
    'pg_create_physical_replication_slot',
    [NAME, optional(BOOL), optional(BOOL)],
    NEW_SLOT,
    () => {
      const hint =
        'Use pg_create_logical_replication_slot() to stream changes, and BACKUP for backups.';
      throw notSupported('physical replication slots are not supported', hint);
    },
    VOLATILE,
  ),
  // It exists for its EXECUTE privilege, which allows BACKUP.
  entry(
    'pg_backup_start',
    [TEXT, BOOL],
    PG_LSN,
    () => {
      throw notSupported('base backups are not supported', 'Use the statement BACKUP.');
    },
    VOLATILE,
  ),
  entry(
    'pg_logical_emit_message',
    [BOOL, TEXT, TEXT, optional(BOOL)],
    PG_LSN,
    emitMessage,
    VOLATILE,
  ),
  entry(
    'pg_logical_emit_message',
    [BOOL, TEXT, BYTEA, optional(BOOL)],
    PG_LSN,
    emitMessage,
    VOLATILE,
  ),
  entry(
    'pg_copy_logical_replication_slot',
    [NAME, NAME, optional(BOOL), optional(NAME)],
    NEW_SLOT,
    (from, name, isTemporary, plugin, ctx) =>
      slotAt(name, ctx.slots.copy(from, name, { isTemporary, plugin })),
    VOLATILE,
  ),
  entry(
    'pg_drop_replication_slot',
    [NAME],
    VOID,
    (name, ctx) => {
      ctx.slots.drop(name);
      return '';
    },
    VOLATILE,
  ),
  entry(
    'pg_replication_slot_advance',
    [NAME, PG_LSN],
    record('slot_name:name end_lsn:pg_lsn'),
    (name, target, ctx) => slotAt(name, ctx.slots.advance(name, target + LSN_BIAS)),
    VOLATILE,
  ),
];

export const SLOT_SETS: readonly SetEntry[] = [true, false].flatMap((isConsuming) =>
  [true, false].flatMap((isBinary) => changesEntries(isConsuming, isBinary)),
);

/** Declares a function such as `pg_logical_slot_get_changes`, with and without plugin options. */
function changesEntries(isConsuming: boolean, isBinary: boolean): SetEntry[] {
  const name = `pg_logical_slot_${isConsuming ? 'get' : 'peek'}_${isBinary ? 'binary_' : ''}changes`;
  const result = record(`lsn:pg_lsn xid:xid data:${isBinary ? 'bytea' : 'text'}`);
  const rows = (
    slot: string | null,
    upTo: bigint | null,
    count: number | null,
    options: readonly (string | null)[],
    ctx: EvalContext,
  ): Iterable<ArrayValue> => {
    if (slot === null)
      throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, 'slot name must not be null');
    const changes = ctx.slots.changes({
      name: slot,
      // The position 0/0 and a count of 0 mean no limit.
      upTo: upTo === null || upTo === -LSN_BIAS ? undefined : upTo + LSN_BIAS,
      countMax: count === null || count === 0 ? Infinity : Math.max(1, count),
      options: pairsOf(options),
      isBinary,
      isConsuming,
    });
    return changeRows(changes, isBinary);
  };
  const traits = { volatility: 'volatile', isStrict: false } as const;
  return [
    setEntry(
      name,
      [NAME, PG_LSN, INT4],
      result,
      (slot, upTo, count, ctx) => rows(slot, upTo, count, [], ctx),
      traits,
    ),
    setEntry(name, [NAME, PG_LSN, INT4, variadic(TEXT)], result, rows, traits),
  ];
}

function pairsOf(list: readonly (string | null)[]): ChangesRequest['options'] {
  const texts = list.filter((each) => each !== null);
  if (texts.length < list.length) throw notSupported('array must not contain nulls');
  if (texts.length % 2 !== 0) throw notSupported('array must have even number of elements');
  return texts.flatMap((name, i) => (i % 2 === 0 ? [[name, texts[i + 1]] as const] : []));
}

function* changeRows(changes: readonly SlotChange[], isBinary: boolean): Iterable<ArrayValue> {
  for (const { lsn, xid, data } of changes)
    yield listArray([lsn - LSN_BIAS, String(xid), isBinary ? Buffer.from(data, 'latin1') : data]);
}
