/**
 * Stores triggers in the descriptor of their table or view, and tracks their dependencies on functions, types and
 * columns.
 */
import type { Steps } from '../../../src/base/steps.ts';
import type { TableDescriptor, ViewDescriptor } from '../../catalog/descriptors.ts';
import type { RoutineDescriptor, TriggerDescriptor } from '../../catalog/routines.ts';
import { usedByTrigger } from '../../catalog/routines.ts';
import type { TableBuilder } from '../../catalog/table-builder.ts';
import { columnNames } from '../../parser/ast/column-names.ts';
import { parseExpression } from '../../parser/parse.ts';
import type { Dependent } from '../dependents.ts';
import type { SchemaEditor } from '../schema-change.ts';

export type Triggered = TableDescriptor | ViewDescriptor;

/** Returns the triggers as a descriptor stores them: sorted by name, or undefined if there are none. */
export function storedTriggers(triggers: readonly TriggerDescriptor[]): Triggered['triggers'] {
  const sorted = triggers.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return sorted.length === 0 ? undefined : sorted;
}

export function writeTriggers(
  editor: SchemaEditor,
  relation: Triggered,
  all: readonly TriggerDescriptor[],
): Steps<void> {
  const changes = { triggers: storedTriggers(all), version: relation.version + 1 };
  return relation.kind === 'view'
    ? editor.writeView({ ...relation, ...changes }, relation)
    : editor.writeTable({ ...relation, ...changes });
}

export function otherTriggers(
  { triggers = [] }: Pick<Triggered, 'triggers'>,
  { name }: Pick<TriggerDescriptor, 'name'>,
): TriggerDescriptor[] {
  return triggers.filter((each) => each.name !== name);
}

export function describeTrigger(
  editor: SchemaEditor,
  relation: Triggered,
  { name }: TriggerDescriptor,
): string {
  return `trigger ${name} on ${relation.kind} ${editor.displayName(relation)}`;
}

/**
 * Returns the triggers that call the function `id`, or whose condition names the object `id`. Skips the relations in
 * `gone`, which are being dropped anyway.
 */
export function* triggersAsDependents(
  editor: SchemaEditor,
  id: number,
  on: string,
  gone: ReadonlySet<number>,
): Steps<Dependent[]> {
  const { catalog } = editor.ports;
  const found: Dependent[] = [];
  for (const reader of yield* catalog.readersOf(id)) {
    const relation = yield* catalog.descriptorInTxn(reader);
    if (gone.has(reader) || (relation?.kind !== 'table' && relation?.kind !== 'view')) continue;
    for (const trigger of relation.triggers ?? []) {
      // A partition's copy of a trigger is dropped together with the parent's trigger.
      if (trigger.parentOid !== undefined || !usedByTrigger(trigger).includes(id)) continue;
      const drop = function* (): Steps<void> {
        const now = yield* catalog.descriptorInTxn(reader);
        if (now?.kind !== 'table' && now?.kind !== 'view') return;
        yield* writeTriggers(editor, now, otherTriggers(now, trigger));
      };
      found.push({ what: describeTrigger(editor, relation, trigger), on, drop });
    }
  }
  return found;
}

/** Returns the triggers that name the column in UPDATE OF or in their WHEN condition. */
export function triggersNaming(
  { triggers = [] }: Pick<Triggered, 'triggers'>,
  column: string,
): readonly TriggerDescriptor[] {
  return triggers.filter(
    ({ columns, when }) =>
      columns.includes(column) ||
      (when !== undefined && columnNames(parseExpression(when.sql)).includes(column)),
  );
}

/**
 * Updates a table's triggers after a column is renamed. `renamed` applies the rename to the SQL text of a condition.
 */
export function renameInTriggers(
  builder: TableBuilder,
  { from, to }: { readonly from: string; readonly to: string },
  renamed: (sql: string) => string,
): void {
  builder.triggers = builder.triggers?.map((trigger) => ({
    ...trigger,
    columns: trigger.columns.map((name) => (name === from ? to : name)),
    when: trigger.when && { ...trigger.when, sql: renamed(trigger.when.sql) },
  }));
}

/**
 * Records a function's new version in every trigger that calls it. This changes the descriptor of each trigger's
 * relation, so later writers are certain to run the new version.
 */
export function* updateTriggerRoutineVersion(
  editor: SchemaEditor,
  { id, version }: RoutineDescriptor,
): Steps<void> {
  const { catalog } = editor.ports;
  for (const reader of yield* catalog.readersOf(id)) {
    const relation = yield* catalog.descriptorInTxn(reader);
    if (relation?.kind !== 'table' && relation?.kind !== 'view') continue;
    const { triggers = [] } = relation;
    if (!triggers.some(({ routine }) => routine === id)) continue;
    const told = triggers.map((each) => {
      return each.routine === id ? { ...each, routineVersion: version } : each;
    });
    yield* writeTriggers(editor, relation, told);
  }
}
