/** Deparses a trigger into a CREATE TRIGGER statement, for `pg_get_triggerdef`. */
import type { TriggerDescriptor } from '../../catalog/routines/routines.ts';
import type { TriggerEvent } from '../../parser/ast/ast-routine.ts';
import { parseExpression } from '../../parser/parse.ts';
import { deparseExpression } from '../../parser/print/print-pretty.ts';
import { quoteIdentifier, quoteLiteral } from '../../parser/print/print.ts';
import { fullName } from '../../parser/names/relation-names.ts';
import { REGCLASS } from '../../types/sql-type.ts';
import type { DisplayNames } from '../lookups/routine-lookups.ts';
import type { RelationTrigger, SchemaSnapshot } from '../schema-snapshot.ts';
import { withCurrentNames } from './deparse-view.ts';

const EVENTS: readonly TriggerEvent[] = ['insert', 'delete', 'update', 'truncate'];

interface How {
  readonly isPretty: boolean;
  readonly functionName: string;
  readonly names: DisplayNames;
}

export function triggerText(
  schema: SchemaSnapshot,
  { relation, trigger }: RelationTrigger,
  { isPretty, functionName, names }: How,
): string {
  const { constraint, when, oldTable, newTable } = trigger;
  const condition =
    when && withCurrentNames(parseExpression(when.sql), when.uses, (id) => schema.descriptor(id));
  return [
    constraint === undefined ? 'CREATE TRIGGER' : 'CREATE CONSTRAINT TRIGGER',
    quoteIdentifier(trigger.name),
    trigger.timing.toUpperCase(),
    eventsText(trigger),
    `ON ${isPretty ? names.nameOf(REGCLASS.oid, relation.id) : fullName(relation)}`,
    constraint && timingText(constraint.timing),
    (oldTable ?? newTable) && 'REFERENCING',
    oldTable && `OLD TABLE AS ${quoteIdentifier(oldTable)}`,
    newTable && `NEW TABLE AS ${quoteIdentifier(newTable)}`,
    trigger.isForEachRow ? 'FOR EACH ROW' : 'FOR EACH STATEMENT',
    condition && `WHEN (${names.unqualifiedSql(deparseExpression(condition, isPretty))})`,
    `EXECUTE FUNCTION ${functionName}(${trigger.args.map(quoteLiteral).join(', ')})`,
  ]
    .filter((part) => part !== undefined)
    .join(' ');
}

function eventsText({ events, columns }: TriggerDescriptor): string {
  const of = columns.length === 0 ? '' : ` OF ${columns.map(quoteIdentifier).join(', ')}`;
  return EVENTS.filter((event) => events.includes(event))
    .map((event) => event.toUpperCase() + (event === 'update' ? of : ''))
    .join(' OR ');
}

function timingText(timing: string | undefined): string {
  return timing === undefined
    ? 'NOT DEFERRABLE INITIALLY IMMEDIATE'
    : `DEFERRABLE INITIALLY ${timing.toUpperCase()}`;
}

/** Returns the `pg_get_constraintdef` text of a constraint trigger. */
export function triggerConstraintText({ constraint }: TriggerDescriptor): string {
  if (constraint?.timing === undefined) return 'TRIGGER';
  return `TRIGGER DEFERRABLE${constraint.timing === 'deferred' ? ' INITIALLY DEFERRED' : ''}`;
}
