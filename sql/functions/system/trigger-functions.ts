/** The built-in trigger functions. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TriggerEvent, TriggerTiming } from '../../parser/ast/ast-routine.ts';
import type { Row } from '../../types/datum.ts';
import { isIdentical } from '../../types/identity.ts';
import { vectorUpdater } from '../search/update-trigger.ts';
import type { CatalogContext } from '../eval-context.ts';
import type { RecordField } from '../../types/sql-type.ts';

export interface TriggerCall {
  readonly trigger: { readonly timing: TriggerTiming; readonly args: readonly string[] };
  readonly table: {
    readonly columns: readonly (RecordField & { readonly generatedSql?: string | undefined })[];
  };
  readonly event: TriggerEvent;
  readonly old?: Row | undefined;
  readonly new?: Row | undefined;
}

export interface TriggerFunction {
  /** The OID that the function has in PostgreSQL. */
  readonly oid: number;
  /** Returns the row to write, or undefined to skip the operation for this row. */
  run(call: TriggerCall, ctx: CatalogContext): Row | undefined;
  /** Returns the columns of which an update must assign one for the function to have an effect. */
  inputsOf?(args: readonly string[]): readonly string[];
}

function suppressRedundant(call: TriggerCall): Row | undefined {
  const { trigger, table, old, new: row } = call;
  if (old === undefined || row === undefined || trigger.timing !== 'before') {
    const message =
      'suppress_redundant_updates_trigger: must be called before update, for each row';
    throw new SqlError(SQLSTATE.TRIGGER_PROTOCOL_VIOLATED, message);
  }
  const isSame = table.columns.every(
    ({ generatedSql }, i) =>
      generatedSql !== undefined || isIdentical(old[i] ?? null, row[i] ?? null),
  );
  return isSame ? undefined : row;
}

function updateVector(isByColumn: boolean): TriggerFunction['run'] {
  return ({ trigger, table, new: row }, ctx) => {
    if (row === undefined || trigger.timing !== 'before') {
      const message =
        'tsvector_update_trigger: must be fired before INSERT or UPDATE, for each row';
      throw new SqlError(SQLSTATE.TRIGGER_PROTOCOL_VIOLATED, message);
    }
    return vectorUpdater(table.columns, trigger.args, isByColumn)(row, ctx);
  };
}

const textColumnsOf = (args: readonly string[]): readonly string[] => args.slice(2);

export const TRIGGER_FUNCTIONS: ReadonlyMap<string, TriggerFunction> = new Map<
  string,
  TriggerFunction
>([
  ['suppress_redundant_updates_trigger', { oid: 1291, run: suppressRedundant }],
  ['tsvector_update_trigger', { oid: 3752, run: updateVector(false), inputsOf: textColumnsOf }],
  [
    'tsvector_update_trigger_column',
    { oid: 3753, run: updateVector(true), inputsOf: textColumnsOf },
  ],
]);
