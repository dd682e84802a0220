/** Triggers in the system catalogs. Unlike in PostgreSQL, foreign keys have no internal triggers in `pg_trigger`. */
import { must } from '../../../base/assert.ts';
import type { Descriptor } from '../../catalog/descriptors.ts';
import { columnsByName } from '../../catalog/descriptors.ts';
import type { TriggerDescriptor } from '../../catalog/routines/routines.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { attributeNumber } from '../../catalog/tables/attribute-numbers.ts';
import { TRIGGER_FUNCTIONS } from '../../functions/system/trigger-functions.ts';
import type { PartIntrospection } from '../../pg-catalog/introspection.ts';
import { partNaming } from '../../pg-catalog/object-naming.ts';
import type { RelationFacts } from '../../pg-catalog/relation-facts.ts';
import { ofRelations } from '../../pg-catalog/row-sources.ts';
import type { RelationTrigger } from '../../pg-catalog/schema-snapshot.ts';

export const TRIGGER_INTROSPECTION: PartIntrospection = {
  rows: { pg_trigger: [ofRelations(triggerRows)] },
  ...partNaming('trigger', CLASS.trigger, triggersIn),
  comments(holder, add) {
    for (const { oid, comment, constraint, constraintComment } of triggersIn(holder)) {
      add(CLASS.trigger, oid, comment);
      add(CLASS.constraint, constraint?.oid, constraintComment);
    }
  },
};

function triggersIn(holder: Descriptor): readonly TriggerDescriptor[] {
  return 'triggers' in holder ? (holder.triggers ?? []) : [];
}

/** Bits of `pg_trigger.tgtype`. */
const FOR_EACH_ROW = 1;
const TIMINGS = { before: 2, after: 0, 'instead of': 64 } as const;
const EVENTS = { insert: 4, delete: 8, update: 16, truncate: 32 } as const;

export const FIRINGS = { origin: 'O', replica: 'R', always: 'A', never: 'D' } as const;

function* triggerRows({ relation }: RelationFacts): Iterable<SystemRow> {
  if (relation.kind === 'sequence') return;
  for (const trigger of relation.triggers ?? []) {
    const { routine, args, constraint } = trigger;
    yield {
      oid: trigger.oid,
      tgrelid: relation.id,
      tgparentid: trigger.parentOid,
      tgname: trigger.name,
      tgfoid: typeof routine === 'number' ? routine : must(TRIGGER_FUNCTIONS.get(routine)).oid,
      tgtype: typeBits(trigger),
      tgenabled: FIRINGS[trigger.firing],
      tgconstraint: constraint?.oid,
      tgdeferrable: constraint?.timing !== undefined,
      tginitdeferred: constraint?.timing === 'deferred',
      tgnargs: args.length,
      tgattr: numbersOf({ relation, trigger }, trigger.columns),
      tgargs: new TextEncoder().encode(args.map((each) => `${each}\0`).join('')),
      tgqual: trigger.when?.sql,
      tgoldtable: trigger.oldTable,
      tgnewtable: trigger.newTable,
    };
  }
}

function typeBits({ isForEachRow, timing, events }: TriggerDescriptor): number {
  const bits = (isForEachRow ? FOR_EACH_ROW : 0) | TIMINGS[timing];
  return events.reduce((all, event) => all | EVENTS[event], bits);
}

function numbersOf({ relation }: RelationTrigger, names: Iterable<string>): number[] {
  const all = columnsByName(relation).map(({ name }) => name);
  return Array.from(names, (name) => attributeNumber(relation, all.indexOf(name))).filter(
    (number) => number > 0,
  );
}

export function* triggerConstraintRows({
  relation,
  namespace,
}: RelationFacts): Iterable<SystemRow> {
  if (relation.kind === 'sequence') return;
  for (const trigger of relation.triggers ?? []) {
    const { name, constraint } = trigger;
    if (constraint === undefined) continue;
    yield {
      oid: constraint.oid,
      conname: name,
      connamespace: namespace,
      contype: 't',
      condeferrable: constraint.timing !== undefined,
      condeferred: constraint.timing === 'deferred',
      convalidated: true,
      conrelid: relation.id,
      conislocal: true,
      connoinherit: true,
      confupdtype: ' ',
      confdeltype: ' ',
      confmatchtype: ' ',
    };
  }
}
