/**
 * Functions that report on the session and the server, sequence functions (implemented through the evaluation context),
 * and miscellaneous ones such as `pg_sleep` and `gen_random_uuid`.
 */
import { must } from '../../../base/assert.ts';
import { ByteWriter } from '../../../base/bytes.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { listArray } from '../../types/arrays/array.ts';
import { encodeBinary } from '../../types/binary-format.ts';
import { uuidOfVersion } from '../../types/text/uuid.ts';
import type { Datum, Value } from '../../types/datum.ts';
import { formatFloat8 } from '../../types/numeric/float-format.ts';
import {
  BOOL,
  FLOAT8,
  INT4,
  INT8,
  INTERVAL,
  NAME,
  OID,
  OIDVECTOR,
  REGCLASS,
  REGTYPE,
  TEXT,
  TIMESTAMPTZ,
  UUID,
  VOID,
  typeOid,
} from '../../types/sql-type.ts';
import { enumOidOf } from '../../types/enumeration.ts';
import {
  arrayOf,
  categoryOf,
  displayName,
  formatType,
  typeLength,
  typeOfOid,
  modifierText,
} from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { ClockContext, EvalContext, RandomContext, SettingsContext } from '../eval-context.ts';
import { entry, typedEntry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { socketAddress } from './socket-address.ts';
import { INET, inetOfHost } from '../../types/modules/inet.ts';
import { optional } from '../signature.ts';

const INT4_ARRAY = must(arrayOf(INT4));
const STABLE = { volatility: 'stable' } as const;
const VOLATILE = { volatility: 'volatile' } as const;

/** In PostgreSQL, a value shorter than this has a one-byte length header instead of a four-byte one. */
const SHORT_MAX = 127;

/**
 * Estimates the size that a value would have in a PostgreSQL row: the type's fixed length, or the binary form plus a
 * length header.
 */
function storedSize(type: SqlType, value: Datum): number {
  const length = typeLength(type);
  if (length > 0) return length;
  const writer = new ByteWriter();
  encodeBinary(type, value, writer);
  const size = writer.length;
  return size + (size < SHORT_MAX ? 1 : 4);
}

function collationName(type: SqlType): string | null {
  const { collation } = type;
  if (collation !== undefined) return quoteIdentifier(collation.name);
  if (type.name === 'name') return '"C"';
  if (type.name === 'unknown') return null;
  if (categoryOf(type) === 'S') return '"default"';
  const message = `collations are not supported by type ${displayName(type)}`;
  throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, message);
}

function randomUuid(ctx: RandomContext): string {
  return uuidOfVersion(ctx.randomBytes(16), 4);
}

function currentSetting(ctx: SettingsContext, name: string, isMissingOk: boolean): string | null {
  const value = ctx.setting(name.toLowerCase());
  if (value !== undefined) return value;
  if (isMissingOk) return null;
  throw new SqlError('42704', `unrecognized configuration parameter "${name}"`);
}

const SEQUENCES: readonly FunctionEntry[] = [
  entry('nextval', [TEXT], INT8, (name, ctx) => ctx.sequences.nextval(name), VOLATILE),
  entry('currval', [TEXT], INT8, (name, ctx) => ctx.sequences.currval(name), VOLATILE),
  entry('lastval', [], INT8, (ctx) => ctx.sequences.lastval(), VOLATILE),

  entry(
    'setval',
    [TEXT, INT8, optional(BOOL)],
    INT8,
    (name, value, isCalled, ctx) => ctx.sequences.setval(name, value, isCalled ?? true),
    VOLATILE,
  ),
  entry(
    'pg_get_serial_sequence',
    [TEXT, TEXT],
    TEXT,
    (table, column, ctx) => ctx.sequences.serialSequence(table, column),
    STABLE,
  ),
];

const SESSION: readonly FunctionEntry[] = [
  entry('version', [], TEXT, (ctx) => ctx.versionText, STABLE),
  ...['current_database', 'current_catalog'].map((name) =>
    entry(name, [], NAME, (ctx) => ctx.database, STABLE),
  ),
  entry('current_schema', [], NAME, (ctx) => ctx.currentSchemas[0] ?? null, STABLE),
  entry(
    'current_schemas',
    [BOOL],
    must(arrayOf(NAME)),
    (withImplicit, { currentSchemas: path }) => {
      const isImplicit = withImplicit && !path.includes('pg_catalog');
      return listArray(isImplicit ? ['pg_catalog', ...path] : path);
    },
    STABLE,
  ),
  ...['current_user', 'current_role', 'user'].map((name) =>
    entry(name, [], NAME, (ctx) => ctx.currentUser, STABLE),
  ),
  entry('system_user', [], TEXT, (ctx) => ctx.systemUser, STABLE),
  entry('session_user', [], NAME, (ctx) => ctx.sessionUser, STABLE),
  entry('pg_export_snapshot', [], TEXT, (ctx) => ctx.exportSnapshot(), VOLATILE),
  entry(
    'pg_settings_get_flags',
    [TEXT],
    must(arrayOf(TEXT)),
    (name, ctx) => {
      const flags = ctx.settingFlags(name);
      return flags === undefined ? null : listArray(flags);
    },
    STABLE,
  ),
  entry('pg_backend_pid', [], INT4, (ctx) => ctx.backendPid, STABLE),
  entry(
    'pg_blocking_pids',
    [INT4],
    INT4_ARRAY,
    (pid, ctx) => listArray(ctx.blockingPids(pid)),
    VOLATILE,
  ),
  ...['pg_stat_reset_conflicts', 'pg_stat_reset_queries'].map((name) =>
    entry(
      name,
      [],
      VOID,
      (ctx) => {
        ctx.serverRows(name);
        return '';
      },
      VOLATILE,
    ),
  ),
  entry(
    'pg_cancel_backend',
    [INT4],
    BOOL,
    (pid, ctx) => ctx.signalBackend(pid, 'cancel'),
    VOLATILE,
  ),
  entry(
    'pg_terminate_backend',
    [INT4, optional(INT8)],
    BOOL,
    (pid, timeoutMs, ctx) => {
      // The timeout is only validated. A session terminates immediately, so there is nothing to wait for.
      if ((timeoutMs ?? 0n) < 0n) throw new SqlError('22003', '"timeout" must not be negative');
      return ctx.signalBackend(pid, 'terminate');
    },
    VOLATILE,
  ),
  entry(
    'pg_reload_conf',
    [],
    BOOL,
    (ctx) => {
      ctx.reloadRules();
      return true;
    },
    VOLATILE,
  ),
  // Settings are read only at startup, so both times are the same.
  ...['pg_postmaster_start_time', 'pg_conf_load_time'].map((name) =>
    entry(name, [], TIMESTAMPTZ, (ctx) => ctx.serverStartMicros, STABLE),
  ),
  entry('pg_is_in_recovery', [], BOOL, () => false, STABLE),
  entry('current_query', [], TEXT, (ctx) => ctx.queryText, VOLATILE),
  entry('pg_trigger_depth', [], INT4, (ctx) => ctx.triggerDepth(), STABLE),
  // Quorate has no JIT compiler and writes no log files.
  entry('pg_jit_available', [], BOOL, () => false, VOLATILE),
  entry('pg_current_logfile', [], TEXT, () => null, VOLATILE),
  entry('pg_current_logfile', [TEXT], TEXT, () => null, {
    isStrict: false,
    volatility: 'volatile',
  }),
  typedEntry(
    'pg_column_size',
    ['any'],
    INT4,
    ([type]) => {
      return (value) => storedSize(type, value);
    },
    STABLE,
  ),
  typedEntry(
    'pg_collation_for',
    ['any'],
    TEXT,
    ([type]) =>
      () =>
        collationName(type),
    {
      isStrict: false,
      volatility: 'stable',
    },
  ),
  entry(
    'set_config',
    [TEXT, TEXT, BOOL],
    TEXT,
    (name, value, isLocal, ctx) => {
      if (typeof name !== 'string') throw new SqlError('22004', 'SET requires parameter name');
      return ctx.changeSetting(name, value, isLocal === true);
    },
    { isStrict: false, volatility: 'volatile' },
  ),
  entry(
    'pg_sequence_last_value',
    [REGCLASS],
    INT8,
    (sequence, ctx) => {
      const name = ctx.objectNames.nameOf(REGCLASS.oid, sequence);
      const { last, isCalled } = ctx.sequences.row(name, 'Ur');
      return isCalled ? last : null;
    },
    { ...VOLATILE, asksForNames: true },
  ),
  entry(
    'pg_notify',
    [TEXT, TEXT],
    VOID,
    (channel, payload, ctx) => {
      ctx.notifications.notify(channel ?? '', payload ?? '');
      return '';
    },
    { isStrict: false, volatility: 'volatile' },
  ),
  entry('pg_notification_queue_usage', [], FLOAT8, (ctx) => ctx.notifications.usage(), VOLATILE),
  ...(['client', 'server'] as const).flatMap((end) => [
    entry(
      `inet_${end}_addr`,
      [],
      INET,
      (ctx) => inetOfHost(socketAddress(ctx.addresses[end])?.host),
      STABLE,
    ),
    entry(
      `inet_${end}_port`,
      [],
      INT4,
      (ctx) => socketAddress(ctx.addresses[end])?.port ?? null,
      STABLE,
    ),
  ]),
  entry('current_setting', [TEXT], TEXT, (name, ctx) => currentSetting(ctx, name, false), STABLE),
  entry(
    'current_setting',
    [TEXT, BOOL],
    TEXT,
    (name, isMissingOk, ctx) => currentSetting(ctx, name, isMissingOk),
    STABLE,
  ),
];

/** Declares a sleep function. `secondsOf` converts the argument to a duration before the sleep starts. */
function sleepEntry<T extends Value>(
  name: string,
  type: SqlType<T>,
  secondsOf: (value: T, ctx: ClockContext) => number,
): FunctionEntry {
  const sleep = (value: T, ctx: EvalContext): string => {
    ctx.sleep(secondsOf(value, ctx));
    return '';
  };
  return entry(name, [type], VOID, sleep, VOLATILE);
}

const OTHERS: readonly FunctionEntry[] = [
  sleepEntry('pg_sleep', FLOAT8, (seconds) => seconds),
  sleepEntry('pg_sleep_for', INTERVAL, (interval) => {
    const { months, days, micros } = interval;
    return (months * 30 + days) * 86400 + Number(micros) / 1e6;
  }),
  sleepEntry(
    'pg_sleep_until',
    TIMESTAMPTZ,
    (until, ctx) => Number(until - ctx.clockMicros()) / 1e6,
  ),
  entry(
    'setseed',
    [FLOAT8],
    VOID,
    (value, ctx) => {
      if (!(value >= -1 && value <= 1)) {
        const shown = formatFloat8(value);
        throw new SqlError('22023', `setseed parameter ${shown} is out of allowed range [-1,1]`);
      }
      ctx.seedRandom(value);
      return '';
    },
    VOLATILE,
  ),
  entry('uuidv4', [], UUID, (ctx) => randomUuid(ctx), VOLATILE),
  entry('gen_random_uuid', [], UUID, (ctx) => randomUuid(ctx), VOLATILE),
  typedEntry(
    'pg_typeof',
    ['any'],
    REGTYPE,
    ([type]) =>
      () =>
        typeOid(type),
    {
      isStrict: false,
      volatility: 'stable',
    },
  ),
  entry(
    'format_type',
    [OID, INT4],
    TEXT,
    (oid, modifier, ctx) => (oid === null ? null : typeNameOf(oid, modifier, ctx)),
    { isStrict: false, volatility: 'stable', asksForNames: true },
  ),
  entry(
    'oidvectortypes',
    [OIDVECTOR],
    TEXT,
    (oids, ctx) => oids.elements.map((oid) => typeNameOf(oid, null, ctx)).join(', '),
    { volatility: 'stable', asksForNames: true },
  ),
];

function typeNameOf(
  oid: number,
  modifier: number | null,
  ctx: Pick<EvalContext, 'objectNames'>,
): string {
  if (oid === 0) return '-';
  const type = typeOfOid(oid, modifier ?? -1);
  if (type === undefined) {
    const name = ctx.objectNames.nameOf(REGTYPE.oid, oid);
    if (name === String(oid)) return '???';
    return name.replace(/(?=(\[\])?$)/, modifierText(enumOidOf(oid), modifier ?? -1));
  }
  return modifier === null ? displayName(type) : formatType(type);
}

export const SESSION_FUNCTIONS: readonly FunctionEntry[] = [...SEQUENCES, ...SESSION, ...OTHERS];
