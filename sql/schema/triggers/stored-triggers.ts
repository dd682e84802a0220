/** Triggers as part of their table or view, and what they say to those who change or drop what they need. */
import type { Steps } from '../../../src/base/steps.ts';
import type { TableDescriptor, ViewDescriptor } from '../../catalog/descriptors.ts';
import type { RoutineDescriptor, TriggerDescriptor } from '../../catalog/routines.ts';
import { usedByTrigger } from '../../catalog/routines.ts';
import type { TableBuilder } from '../../catalog/table-builder.ts';
import { columnNames } from '../../parser/column-names.ts';
import { parseExpression } from '../../parser/parse.ts';
import type { Dependent } from '../dependents.ts';
import type { SchemaEditor } from '../schema-change.ts';

export type Triggered = TableDescriptor | ViewDescriptor;

/** As a descriptor has them. */
export function keptTriggers(triggers: readonly TriggerDescriptor[]): Triggered['triggers'] {
  const sorted = triggers.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return sorted.length === 0 ? undefined : sorted;
}

export function writeTriggers(
  editor: SchemaEditor,
  relation: Triggered,
  all: readonly TriggerDescriptor[],
): Steps<void> {
  const changes = { triggers: keptTriggers(all), version: relation.version + 1 };
  return relation.kind === 'view'
    ? editor.writeView({ ...relation, ...changes }, relation)
    : editor.writeTable({ ...relation, ...changes });
}

/** All but this one. */
export function otherTriggers(
  { triggers = [] }: Pick<Triggered, 'triggers'>,
  { name }: Pick<TriggerDescriptor, 'name'>,
): TriggerDescriptor[] {
  return triggers.filter((each) => each.name !== name);
}

export function shownTrigger(
  editor: SchemaEditor,
  relation: Triggered,
  { name }: TriggerDescriptor,
): string {
  return `trigger ${name} on ${relation.kind} ${editor.shown(relation)}`;
}

/** Those that call a function, or name a type in their condition. `gone`: relations that go anyway. */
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
      // That of a partition goes with its parent's.
      if (trigger.parentOid !== undefined || !usedByTrigger(trigger).includes(id)) continue;
      const drop = function* (): Steps<void> {
        const now = yield* catalog.descriptorInTxn(reader);
        if (now?.kind !== 'table' && now?.kind !== 'view') return;
        yield* writeTriggers(editor, now, otherTriggers(now, trigger));
      };
      found.push({ what: shownTrigger(editor, relation, trigger), on, drop });
    }
  }
  return found;
}

/** Those that have it in UPDATE OF, or in their condition. */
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

/** A column has another name. `renamed`: of SQL. */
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

/** Whoever writes to their tables from now on knows that a function is in another version. */
export function* tellTriggers(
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
