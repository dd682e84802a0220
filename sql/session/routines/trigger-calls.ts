/** The parts of a trigger call that do not depend on its host: the WHEN condition, NEW, OLD and the TG_ variables. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { bindTriggerCondition } from '../../binder/trigger-conditions.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { RoutineDescriptor, TriggerDescriptor } from '../../catalog/routines/routines.ts';
import { recordOf, rowTypeOf } from '../../catalog/types/row-types.ts';
import type { Compiled } from '../../compile/frame.ts';
import { compileIn, virtualValues, withColumnValues } from '../../compile/row-expressions.ts';
import { frameOf } from '../../compile/frame.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import { emptyRow } from '../../exec/tables/table-writer.ts';
import type { Firing } from '../../exec/triggers/trigger-host.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import { parseExpression } from '../../parser/parse.ts';
import { Activation } from '../../routines/activation.ts';
import type { CachedBinding, RoutineHost } from '../../routines/host.ts';
import { TRIGGER_VARIABLES } from '../../routines/initial-variables.ts';
import { programToRun } from '../../routines/programs.ts';
import { isPureExpression } from '../../routines/pure-triggers.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum, Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { INT4, NAME, OID, TEXT } from '../../types/sql-type.ts';
import { arrayOf } from '../../types/type-registry.ts';
import type { SessionContext } from '../state/session-context.ts';
import { bindCacheable, isBindingValid } from './cached-bindings.ts';

const TEXTS = must(arrayOf(TEXT));
const [OLD_TABLE, NEW_TABLE] = [TRIGGER_VARIABLES.length - 2, TRIGGER_VARIABLES.length - 1];
/** The values of TG_WHEN and TG_OP. */
const WORDS = {
  before: 'BEFORE',
  after: 'AFTER',
  'instead of': 'INSTEAD OF',
  insert: 'INSERT',
  update: 'UPDATE',
  delete: 'DELETE',
  truncate: 'TRUNCATE',
} as const;

interface Condition {
  readonly evaluate: Compiled;
  readonly isPure: boolean;
}

/** A cache of compiled WHEN conditions. */
export class TriggerConditions {
  /** Keyed by table descriptor first, because a trigger's descriptor stays the same when columns are added or dropped. */
  readonly #byTable = new WeakMap<
    TableDescriptor,
    Map<TriggerDescriptor, CachedBinding<Condition>>
  >();

  *bind(
    ctx: SessionContext,
    table: TableDescriptor,
    trigger: TriggerDescriptor,
  ): Steps<CachedBinding<Condition>> {
    const ofTable =
      this.#byTable.get(table) ?? new Map<TriggerDescriptor, CachedBinding<Condition>>();
    const known = ofTable.get(trigger);
    if (known !== undefined && isBindingValid(ctx, known)) return known;
    const { sql, uses } = must(trigger.when);
    const within = { text: sql, parameterTypes: [], variables: undefined };
    const held = yield* bindCacheable(ctx, within, (outer) => {
      const inner = outer.inStoredText(sql, uses);
      const { scalar, columns } = bindTriggerCondition(inner, table, trigger, parseExpression(sql));
      const ofOld = virtualValues(table, columns);
      const ofNew = virtualValues(table, columns.slice(table.columns.length));
      const whole = withColumnValues(scalar, new Map([...ofOld, ...ofNew]));
      return { evaluate: compileIn(whole, columns), isPure: isPureExpression(whole) };
    });
    this.#byTable.set(table, ofTable.set(trigger, held));
    return held;
  }
}

export function evaluateCondition(
  condition: Condition,
  { table, old, new: row }: Firing,
  evalContext: EvalContext,
): Steps<boolean> {
  const both = [...(old ?? emptyRow(table)), ...(row ?? [])];
  const frame = frameOf(evalContext);
  return evaluating(() => condition.evaluate(both, frame) === true);
}

export function triggerActivation(
  host: RoutineHost,
  routine: RoutineDescriptor,
  trigger: TriggerDescriptor,
  firing: Firing,
): Activation {
  // A trigger with transition tables gets its own compiled program. The same name may mean the old rows in one trigger,
  // the new rows in another, and an ordinary table in a third.
  const user = (trigger.oldTable ?? trigger.newTable) === undefined ? firing.table : trigger;
  const activation = new Activation(host, programToRun(routine, user), rowTypeOf(firing.table));
  declareVariables(activation, trigger, firing);
  return activation;
}

/** Declares NEW, OLD and the `TG_` variables, in the order of `TRIGGER_VARIABLES`. */
function declareVariables(
  activation: Activation,
  { name, timing, isForEachRow, args, oldTable, newTable }: TriggerDescriptor,
  { table, event, old, new: row, transition }: Firing,
): void {
  const rowType = activation.resultType;
  let slot = 0;
  const declare = (type: SqlType, value: Datum): void =>
    activation.declareBorrowed(slot++, type, value);
  declare(rowType, row === undefined ? null : recordOf(table, row));
  declare(rowType, old === undefined ? null : recordOf(table, old));
  declare(NAME, name);
  declare(TEXT, WORDS[timing]);
  declare(TEXT, isForEachRow ? 'ROW' : 'STATEMENT');
  declare(TEXT, WORDS[event]);
  declare(OID, table.id);
  declare(NAME, table.name);
  declare(NAME, table.name);
  declare(NAME, table.schema);
  declare(INT4, args.length);
  declare(TEXTS, args.length === 0 ? null : listArray(args, 0));
  if ((oldTable ?? newTable) === undefined) return;
  const rowsType = must(arrayOf(rowType));
  declare(rowsType, transition?.old.value ?? listArray([]));
  declare(rowsType, transition?.new.value ?? listArray([]));
  const tables = new Map<string, number>();
  if (oldTable !== undefined) tables.set(oldTable, OLD_TABLE);
  if (newTable !== undefined) tables.set(newTable, NEW_TABLE);
  activation.tables = tables;
}

/** Converts the record that a trigger returned to a table row. Hidden columns keep their values. */
export function returnedRow({ result }: Activation, firing: Firing): Row | undefined {
  if (result === null) return undefined;
  const { elements } = result as ArrayValue;
  const was = firing.new ?? firing.old;
  let at = 0;
  return firing.table.columns.map(
    ({ isHidden }, i) => (isHidden ? was?.[i] : elements[at++]) ?? null,
  );
}
