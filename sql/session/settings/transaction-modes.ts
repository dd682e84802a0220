/**
 * The modes of the current transaction: isolation level, read-only and deferrable. They are settings that end with the
 * transaction, and most changes are allowed only before its first query. As in PostgreSQL, resetting one to its default
 * is always allowed. Every isolation level provides strict serializability. A chosen level only removes some of its
 * documented exceptions.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TransactionModes } from '../../parser/ast/ast-statement.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';

const MODES = ['transaction_isolation', 'transaction_read_only', 'transaction_deferrable'];

export function isTransactionMode(setting: string): boolean {
  return MODES.includes(setting);
}

/** Converts transaction modes to settings, omitting those that are not specified. */
export function modeSettings(modes: TransactionModes): readonly (readonly [string, string])[] {
  const { isolation, readOnly, deferrable } = modes;
  const values = [isolation, onOff(readOnly), onOff(deferrable)];
  const settings = MODES.map((name, i) => [name, values[i]] as const);
  return settings.filter((each): each is readonly [string, string] => each[1] !== undefined);
}

export function modesOf({ settings }: Pick<SessionContext, 'settings'>): TransactionModes {
  return {
    isolation: settings.show('transaction_isolation') as TransactionModes['isolation'],
    readOnly: settings.show('transaction_read_only') === 'on',
    deferrable: settings.show('transaction_deferrable') === 'on',
  };
}

/** Returns the modes with which AND CHAIN starts the next transaction. It chooses no level that this one has not. */
export function chainedModesOf(ctx: Pick<SessionContext, 'settings'>): TransactionModes {
  const modes = modesOf(ctx);
  return ctx.settings.config.chosenIsolation === undefined
    ? { ...modes, isolation: undefined }
    : modes;
}

export function applyModes(
  ctx: Pick<SessionContext, 'settings'>,
  block: TransactionBlock,
  modes: TransactionModes,
): void {
  if ((modes.isolation ?? modes.readOnly ?? modes.deferrable) === undefined) return;
  for (const [name, value] of modeSettings(modes)) setMode(ctx, block, name, value);
}

/** Sets one transaction mode, or resets it to its default if `value` is undefined. */
export function setMode(
  ctx: Pick<SessionContext, 'settings'>,
  block: TransactionBlock,
  name: string,
  value: string | undefined,
): void {
  const { settings } = ctx;
  const before = settings.mark();
  const old = settings.show(name);
  settings.set(name, value, true);
  const problem = value === undefined ? undefined : tooLate(block, name, old, settings.show(name));
  if (problem !== undefined) {
    settings.rollbackTo(before);
    throw new SqlError(SQLSTATE.ACTIVE_SQL_TRANSACTION, problem);
  }
  if (name === 'transaction_read_only') block.isReadOnly = settings.show(name) === 'on';
}

function tooLate(
  block: TransactionBlock,
  name: string,
  old: string,
  value: string,
): string | undefined {
  const { isFresh, hasSavepoints, asOf, copies } = block;
  if (asOf !== undefined && name === 'transaction_read_only' && value === 'off') {
    return 'cannot set transaction read-write mode in a transaction with AS OF SYSTEM TIME';
  }
  if (isFresh && !hasSavepoints) return undefined;
  switch (name) {
    case 'transaction_isolation':
      // A level that nobody has chosen shows as serializable too.
      if (value === old && !(value === 'serializable' && copies?.isRelaxed === true))
        return undefined;
      return isFresh
        ? 'SET TRANSACTION ISOLATION LEVEL must not be called in a subtransaction'
        : 'SET TRANSACTION ISOLATION LEVEL must be called before any query';
    case 'transaction_read_only':
      if (value === 'on' || old === 'off') return undefined;
      return hasSavepoints
        ? 'cannot set transaction read-write mode inside a read-only transaction'
        : 'transaction read-write mode must be set before any query';
    default:
      return hasSavepoints
        ? 'SET TRANSACTION [NOT] DEFERRABLE cannot be called within a subtransaction'
        : 'SET TRANSACTION [NOT] DEFERRABLE must be called before any query';
  }
}

function onOff(value: boolean | undefined): string | undefined {
  return value === undefined ? undefined : value ? 'on' : 'off';
}
