/** The functions with which an event trigger asks what its DDL statement has done. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { listArray } from '../../types/arrays/array.ts';
import { columnOfText } from '../../types/column-text.ts';
import type { ArrayValue } from '../../types/datum.ts';
import { type SqlType, OID, INT4, recordOf } from '../../types/sql-type.ts';
import type { EvalContext } from '../eval-context.ts';
import { type FunctionEntry, type SetEntry, entry, setEntry } from '../function-entry.ts';
import type { RewrittenTable } from '../session-hooks.ts';

const STABLE = { volatility: 'stable' } as const;
const ADDRESS = 'classid:oid objid:oid objsubid:int4';
const COMMAND = `${ADDRESS} command_tag:text object_type:text schema_name:text object_identity:text in_extension:bool
  command:pg_ddl_command`;
const DROPPED = `${ADDRESS} original:bool normal:bool is_temporary:bool object_type:text schema_name:text
  object_name:text object_identity:text address_names:text[] address_args:text[]`;

function record(columns: string): SqlType<ArrayValue> {
  return recordOf(columns.split(/\s+/).map(columnOfText));
}

export const EVENT_TRIGGER_FUNCTIONS: readonly FunctionEntry[] = [
  entry(
    'pg_event_trigger_table_rewrite_oid',
    [],
    OID,
    (ctx) => rewriteIn(ctx, 'oid').tableId,
    STABLE,
  ),
  entry(
    'pg_event_trigger_table_rewrite_reason',
    [],
    INT4,
    (ctx) => rewriteIn(ctx, 'reason').reason,
    STABLE,
  ),
];

export const EVENT_TRIGGER_SETS: readonly SetEntry[] = [
  setEntry('pg_event_trigger_ddl_commands', [], record(COMMAND), commandRows, {
    ...STABLE,
    asksForNames: true,
  }),
  setEntry('pg_event_trigger_dropped_objects', [], record(DROPPED), droppedRows, STABLE),
];

function calledOutside(name: string, kind: string): never {
  const message = `pg_event_trigger_${name}() can only be called in ${kind} event trigger function`;
  throw new SqlError(SQLSTATE.EVENT_TRIGGER_PROTOCOL_VIOLATED, message);
}

function rewriteIn(ctx: EvalContext, part: string): RewrittenTable {
  return ctx.ddlEvent()?.rewrite ?? calledOutside(`table_rewrite_${part}`, 'a table_rewrite');
}

function commandRows(ctx: EvalContext): ArrayValue[] {
  const { commands } = ctx.ddlEvent() ?? calledOutside('ddl_commands', 'an');
  return commands.flatMap(({ tag, target }) => {
    if (typeof target === 'string')
      return listArray([null, null, null, tag, target, null, null, false, tag]);
    const found = ctx.objectNames.identify(target);
    // An earlier trigger may have dropped the object.
    if (found === undefined) return [];
    const { catalog, object, column } = target;
    const { kind, schema = null, identity } = found;
    return listArray([catalog, object, column, tag, kind, schema, identity, false, tag]);
  });
}

function droppedRows(ctx: EvalContext): ArrayValue[] {
  const dropped = ctx.ddlEvent()?.dropped ?? calledOutside('dropped_objects', 'a sql_drop');
  return dropped.map((each) => {
    const {
      catalog,
      object,
      column,
      isOriginal,
      isNormal,
      kind,
      schema = null,
      name = null,
    } = each;
    const flags = [isOriginal, isNormal, schema === 'pg_temp'];
    const names = [schema, name, each.identity, listArray(each.names), listArray(each.args)];
    return listArray([catalog, object, column, ...flags, kind, ...names]);
  });
}
