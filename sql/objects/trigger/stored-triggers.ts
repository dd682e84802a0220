/** Stores triggers in the descriptor of their table or view. */
import type { Steps } from '../../../base/steps.ts';
import type { Descriptor, TableDescriptor, ViewDescriptor } from '../../catalog/descriptors.ts';
import type { RoutineDescriptor, TriggerDescriptor } from '../../catalog/routines/routines.ts';
import type { TableBuilder } from '../../catalog/tables/table-builder.ts';
import { descriptorsReferring } from '../../ddl/dependency-graph.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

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
  return editor.write({
    ...relation,
    triggers: storedTriggers(all),
    version: relation.version + 1,
  });
}

export function otherTriggers(
  { triggers = [] }: Pick<Triggered, 'triggers'>,
  { name }: Pick<TriggerDescriptor, 'name'>,
): TriggerDescriptor[] {
  return triggers.filter((each) => each.name !== name);
}

export function describeTrigger(
  editor: SchemaEditor,
  relation: Descriptor,
  { name }: TriggerDescriptor,
): string {
  return `trigger ${name} on ${relation.kind} ${editor.displayName(relation)}`;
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
  for (const relation of yield* descriptorsReferring(
    editor,
    id,
    ({ from }) => from.kind === 'trigger',
  )) {
    if (relation.kind !== 'table' && relation.kind !== 'view') continue;
    const { triggers = [] } = relation;
    if (!triggers.some(({ routine }) => routine === id)) continue;
    const updated = triggers.map((each) => {
      return each.routine === id ? { ...each, routineVersion: version } : each;
    });
    yield* writeTriggers(editor, relation, updated);
  }
}
