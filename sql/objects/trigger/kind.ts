/** Triggers as catalog objects. */
import type { Steps } from '../../../base/steps.ts';
import type { Dependency } from '../../catalog/dependencies.ts';
import { addressAt, addressOf, dependency } from '../../catalog/dependencies.ts';
import type { Ownable } from '../../catalog/descriptors.ts';
import { parseKeyName } from '../../catalog/namespaces.ts';
import type { TriggerDescriptor } from '../../catalog/routines/routines.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import { namesIn } from '../../catalog/tables/index-parts.ts';
import type { IdMap, ObjectKind } from '../../ddl/object-kind.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { Part } from '../common-operations.ts';
import { partOperations, withoutPart, withPart } from '../common-operations.ts';
import { onOriginal, onUses } from '../references.ts';
import { remapStoredSql, remapPart } from '../remap.ts';
import { onColumnsIn } from '../table/columns/kind.ts';
import { changeTable } from '../table/partitions/inheritance-links.ts';
import type { Triggered } from './stored-triggers.ts';
import { describeTrigger, storedTriggers, writeTriggers } from './stored-triggers.ts';

function changeTriggers(
  editor: SchemaEditor,
  holder: Ownable,
  change: (triggers: readonly TriggerDescriptor[]) => readonly TriggerDescriptor[],
): Steps<void> {
  if (holder.kind === 'view') return writeTriggers(editor, holder, change(holder.triggers ?? []));
  return changeTable(editor, holder.id, (builder) => {
    builder.triggers = storedTriggers(change(builder.triggers ?? []));
  });
}

export const TRIGGER_KIND: ObjectKind<Part<TriggerDescriptor>> = {
  ...partOperations(CLASS.trigger, (holder) => ('triggers' in holder ? holder.triggers : [])),
  describe: (editor, { holder, part }) => describeTrigger(editor, holder, part),
  drop: (editor, { holder, part }) =>
    changeTriggers(editor, holder, (all) => withoutPart(all, part.oid)),
  setComment: (editor, { holder, part }, comment) =>
    changeTriggers(editor, holder, (all) => withPart(all, part.oid, { comment })),
};

export function triggerReferences(relation: Triggered): Dependency[] {
  const { id, triggers = [] } = relation;
  return triggers.flatMap(({ oid, routine, constraint, parentOid, columns, when }) => {
    const own = addressAt('trigger', id, oid);
    const edges = [dependency(own, addressOf(relation), 'auto')];
    if (typeof routine === 'number') edges.push(dependency(own, addressAt('routine', routine)));
    if (constraint !== undefined) {
      const from = addressAt('constraint', id, constraint.oid);
      edges.push(dependency(from, own, 'internal'), dependency(from, addressOf(relation), 'auto'));
    }
    return [
      ...edges,
      ...onOriginal(own, relation, parentOid),
      ...onColumnsIn(own, relation, [...columns, ...(when ? namesIn(when.sql) : [])], 'normal'),
      ...onUses(
        own,
        when?.uses.filter(
          ({ relationId, name }) => relationId !== id || parseKeyName(name).namespace === 'type',
        ),
      ),
    ];
  });
}

export function remapTriggers({ triggers }: Triggered, ids: IdMap): Triggered['triggers'] {
  return triggers?.map((trigger) => {
    const { routine, when } = trigger;
    return {
      ...remapPart(trigger, ids),
      constraint: trigger.constraint && remapPart(trigger.constraint, ids),
      routine: typeof routine === 'number' ? ids(routine) : routine,
      when: remapStoredSql(when, ids),
    };
  });
}
