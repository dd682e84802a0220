/** SET, RESET, SHOW and DISCARD. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type {
  Discard,
  ResetVariable,
  SetVariable,
  SettingValue,
  ShowVariable,
} from '../../parser/ast/ast-statement.ts';
import { TEXT } from '../../types/sql-type.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import type { ResultSink } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import { settingDefinition } from '../settings/setting-definitions.ts';
import { isUserSetting } from '../state/session-user.ts';
import { timeZoneValue } from '../settings/time-settings.ts';
import { isTransactionMode, setMode } from '../settings/transaction-modes.ts';
import { denied } from '../../catalog/roles/denials.ts';
import type { RunMode } from '../run/job.ts';
import { requireNoTransactionBlock } from './block-checks.ts';

/** Settings whose value is a list of names. Each name is quoted if necessary. */
const NAME_LISTS = new Set(['search_path', 'temp_tablespaces']);

/** Opens the implicit transaction of a multi-statement message, so that a later error undoes this statement. */
export function joinMessage(ctx: Pick<SessionContext, 'ensureBlock'>, { isAlone }: RunMode): void {
  if (!isAlone) ctx.ensureBlock();
}

function setVariable(
  ctx: Pick<SessionContext, 'block' | 'ensureBlock' | 'notice' | 'settings'>,
  statement: SetVariable,
  mode: RunMode,
): string {
  joinMessage(ctx, mode);
  const isLocal = statement.scope === 'local';
  if (isLocal && ctx.block === undefined) {
    ctx.notice(mode.sink, {
      severity: 'WARNING',
      sqlState: SQLSTATE.NO_ACTIVE_SQL_TRANSACTION,
      message: 'SET LOCAL can only be used in transaction blocks',
    });
  }
  changeSetting(ctx, statement.name, valueOf(statement), isLocal);
  return 'SET';
}

export function setWithCurrentRoles(
  ctx: SessionContext,
  statement: SetVariable,
  mode: RunMode,
): string | Steps<string> {
  const set = (): string => setVariable(ctx, statement, mode);
  return isUserSetting(statement.name.toLowerCase()) ? switchUser(ctx, set) : set();
}

/** ACCESS-1: a switch uses no roles that are known to be stale, and only confirmed ones refuse it. */
function* switchUser({ shared, signal }: SessionContext, set: () => string): Steps<string> {
  yield* wait(shared.nodeRoles.refresh(signal));
  const { newest } = shared.nodeRoles;
  try {
    return set();
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    yield* wait(shared.nodeRoles.confirm(signal));
    if (shared.nodeRoles.newest === newest) throw error;
    return set();
  }
}

/** Implements SET and `set_config()`. An undefined `value` resets the setting to its default. */
export function changeSetting(
  ctx: Pick<SessionContext, 'block' | 'settings'>,
  name: string,
  value: string | undefined,
  isLocal: boolean,
): void {
  const { block, settings } = ctx;
  const key = name.toLowerCase();
  const isMode = isTransactionMode(key);
  if (block === undefined && (isLocal || isMode)) {
    // The change would end with this statement, so only validate the value.
    const before = settings.mark();
    settings.set(name, value, true);
    settings.rollbackTo(before);
    return;
  }
  if (block !== undefined && isMode) {
    setMode(ctx, block, key, value);
    return;
  }
  const ofBlock = key.slice('default_'.length);
  if (block !== undefined && isTransactionMode(ofBlock)) {
    // Changing a `default_...` setting must not affect the running transaction, so pin its current mode.
    settings.set(ofBlock, settings.show(ofBlock), true);
  }
  settings.set(name, value, isLocal);
}

/**
 * Validates a setting that is to be stored for later sessions or for a routine. Returns its name and its value as
 * written.
 */
export function settingOf(
  ctx: Pick<SessionContext, 'settings'>,
  change: SetVariable | ResetVariable,
): { readonly name: string; readonly value: string | undefined } {
  const given = change.name ?? '';
  const name = settingDefinition(given)?.name ?? given;
  const value = change.kind === 'set' ? valueOf(change) : undefined;
  // Anyone may set a custom setting for a session. Only a superuser may store one, since it may get a meaning later.
  if (
    settingDefinition(given) === undefined &&
    name.includes('.') &&
    !ctx.settings.config.user.isSuperuser
  ) {
    throw denied(`permission denied to set parameter "${name}"`);
  }
  // Permission to switch roles is checked when the setting is applied, not when it is stored.
  if (!isUserSetting(name)) ctx.settings.check(name, value);
  return { name, value };
}

export function resetVariable(
  ctx: Pick<SessionContext, 'block' | 'ensureBlock' | 'settings'>,
  statement: ResetVariable,
  mode: RunMode,
): string {
  joinMessage(ctx, mode);
  const { block, settings } = ctx;
  if (statement.name === undefined) {
    // The running transaction keeps the level that a default has given it.
    const level = block && settings.config.chosenIsolation;
    if (level !== undefined) settings.set('transaction_isolation', level, true);
    settings.resetAll();
  } else changeSetting(ctx, statement.name, undefined, false);
  return 'RESET';
}

export function* showVariable(
  ctx: Pick<SessionContext, 'settings'>,
  statement: ShowVariable,
  sink: ResultSink,
): Steps<string> {
  if (statement.name === undefined) {
    sink.columns([textColumn('name'), textColumn('setting'), textColumn('description')]);
    for (const row of ctx.settings.all()) yield* wait(sink.row([...row]));
    return 'SHOW';
  }
  const value = ctx.settings.examine(statement.name) ?? ctx.settings.show(statement.name);
  sink.columns(showColumns(statement));
  yield* wait(sink.row([value]));
  return 'SHOW';
}

/** Returns the columns that Describe reports for SHOW. */
export function showColumns(statement: ShowVariable): readonly ResultColumn[] {
  if (statement.name === undefined) {
    return [textColumn('name'), textColumn('setting'), textColumn('description')];
  }
  return [textColumn(settingDefinition(statement.name)?.name ?? statement.name)];
}

export function* discard(
  ctx: Pick<
    SessionContext,
    | 'advisory'
    | 'block'
    | 'effects'
    | 'ensureBlock'
    | 'notifications'
    | 'portals'
    | 'prepared'
    | 'sequences'
    | 'settings'
    | 'temporary'
    | 'tracer'
  >,
  statement: Discard,
): Steps<string> {
  ctx.effects.noteLasting('it ran DISCARD');
  if (statement.what === 'all') {
    requireNoTransactionBlock(ctx, 'DISCARD ALL');
    ctx.portals.closeIdle();
    ctx.settings.set('session_authorization', undefined, false);
    ctx.settings.resetAll();
    ctx.prepared.clear();
    ctx.tracer?.discard();
    ctx.advisory.releaseSessionLocks();
    ctx.notifications.close();
    yield* wait(ctx.advisory.whenReleased());
  }
  if (statement.what === 'all' || statement.what === 'temp') discardTemporary(ctx);
  if (statement.what === 'all' || statement.what === 'sequences') ctx.sequences.discard();
  return `DISCARD ${statement.what.toUpperCase()}`;
}

/** Drops all temporary objects. Like DROP, this is undone if the transaction rolls back. */
function discardTemporary(ctx: Pick<SessionContext, 'ensureBlock' | 'temporary'>): void {
  if (!ctx.temporary.isInUse) return;
  ctx.ensureBlock();
  ctx.temporary.discard();
}

export function textColumn(name: string): ResultColumn {
  return { name, type: TEXT, tableId: 0, columnNumber: 0 };
}

function valueOf(statement: SetVariable): string | undefined {
  const { name, values } = statement;
  const [first] = values;
  if (first === undefined) return undefined;
  if (name === 'timezone') return timeZoneValue(first);
  if (NAME_LISTS.has(name)) return values.map(quotedName).join(', ');
  return values.map((value) => value.text).join(', ');
}

function quotedName(value: SettingValue): string {
  if (value.kind === 'number') return value.text;
  // Unlike in PostgreSQL, a string such as 'a, b' is a list of names.
  const isList = value.kind === 'string' && value.text.includes(',');
  if (isList || /^[a-z_][a-z0-9_$]*$/.test(value.text)) return value.text;
  return `"${value.text.replaceAll('"', '""')}"`;
}
