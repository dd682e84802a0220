/** `quorate restore`: builds the RESTORE statement of each subcommand, and runs it. */
import { quoteIdentifier, quoteLiteral } from '../../../sql/parser/print/print.ts';
import type { RestoreFlags, RestoreTableFlags } from '../cli/backup-commands.ts';
import { UsageError } from '../../app/flags/flag-parser.ts';
import type { StatementOptions } from './backup-statement.ts';
import { asOfClause, runBackupStatement, withOptions } from './backup-statement.ts';

export function runRestoreTables(
  names: readonly string[],
  flags: RestoreTableFlags,
): Promise<number> {
  const { as: newNames, database, 'drop-foreign-keys': dropsForeignKeys } = flags;
  if (newNames !== undefined && newNames.length !== names.length) {
    throw new UsageError('give --as once for each table, or not at all', 'quorate restore table');
  }
  const tables = names.map((name, i) => {
    const newName = newNames?.[i];
    return quoteTable(name) + (newName === undefined ? '' : ` AS ${quoteTable(newName)}`);
  });
  const options = { database, drop_foreign_keys: dropsForeignKeys };
  return runRestore(`TABLE ${tables.join(', ')}`, flags, options);
}

export function runRestoreDatabase(
  name: string,
  newName: string | undefined,
  flags: RestoreFlags,
): Promise<number> {
  const renaming = newName === undefined ? '' : ` AS ${quoteIdentifier(newName)}`;
  return runRestore(`DATABASE ${quoteIdentifier(name)}${renaming}`, flags);
}

export function runRestoreCluster(flags: RestoreFlags): Promise<number> {
  return runRestore('CLUSTER', flags);
}

function runRestore(
  target: string,
  flags: RestoreFlags,
  options: StatementOptions = {},
): Promise<number> {
  const { from, 'as-of': time, key, unencrypted } = flags;
  const all = { key, unencrypted, advance_clock: flags['advance-clock'], ...options };
  const sql = `RESTORE ${target} FROM ${quoteLiteral(from)}${asOfClause(time)}${withOptions(all)}`;
  return runBackupStatement(sql, flags, { kind: 'restore', location: from });
}

/** The first dot separates the schema, so `public.a.b` names the table `a.b`. */
function quoteTable(text: string): string {
  const dot = text.indexOf('.');
  const parts = dot === -1 ? [text] : [text.slice(0, dot), text.slice(dot + 1)];
  return parts.map(quoteIdentifier).join('.');
}
