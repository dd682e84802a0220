/** Checks that a trigger definition is valid for its table or view. */
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isPartition, isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CreateTrigger } from '../../parser/ast/ast-routine.ts';
import type { Triggered } from './stored-triggers.ts';

export function checkTrigger(relation: Triggered, statement: CreateTrigger): void {
  const { timing, events, isForEachRow, when, columns } = statement;
  checkKind(relation, statement);
  if (isForEachRow && events.includes('truncate')) {
    throw notSupported('TRUNCATE FOR EACH ROW triggers are not supported');
  }
  if (timing === 'instead of') {
    if (!isForEachRow) throw notSupported('INSTEAD OF triggers must be FOR EACH ROW');
    if (when !== undefined) throw notSupported('INSTEAD OF triggers cannot have WHEN conditions');
    if (columns.length > 0) throw notSupported('INSTEAD OF triggers cannot have column lists');
  }
  if (statement.transitions.length > 0) checkTransitions(relation, statement);
  for (const [i, { name }] of columns.entries()) {
    if (!relation.columns.some((column) => column.name === name)) {
      const message = `column "${name}" of relation "${relation.name}" does not exist`;
      throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, message);
    }
    if (columns.findIndex((other) => other.name === name) < i) {
      throw new SqlError(SQLSTATE.DUPLICATE_COLUMN, `column "${name}" specified more than once`);
    }
  }
}

/**
 * Checks that a table's triggers allow it to become a partition or an inheritance child. A write through the parent
 * fills only the parent's transition tables, so a child cannot have a row trigger that uses them.
 */
export function checkTriggersAllowParent(
  { name, triggers = [] }: TableDescriptor,
  role: 'a partition' | 'an inheritance child',
): void {
  const trigger = triggers.find((t) => t.isForEachRow && (t.oldTable ?? t.newTable) !== undefined);
  if (trigger === undefined) return;
  const where = role === 'a partition' ? 'on partitions' : 'in inheritance hierarchies';
  throw notSupported(
    `trigger "${trigger.name}" prevents table "${name}" from becoming ${role}`,
  ).with({
    detail: `ROW triggers with transition tables are not supported ${where}.`,
  });
}

function wrongKind({ name }: Triggered, kind: string, detail: string): SqlError {
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name}" is a ${kind}`, { detail });
}

function checkKind(relation: Triggered, statement: CreateTrigger): void {
  const { timing, events, isForEachRow, transitions } = statement;
  const isInstead = timing === 'instead of';
  if (relation.kind === 'table') {
    if (isInstead) throw wrongKind(relation, 'table', 'Tables cannot have INSTEAD OF triggers.');
    return;
  }
  const cannot = (what: string): SqlError =>
    wrongKind(relation, 'view', `Views cannot have ${what} triggers.`);
  if (!isInstead && isForEachRow) throw cannot('row-level BEFORE or AFTER');
  if (events.includes('truncate')) throw cannot('TRUNCATE');
  if (transitions.length === 0) return;
  throw wrongKind(relation, 'view', 'Triggers on views cannot have transition tables.');
}

function checkTransitions(relation: Triggered, statement: CreateTrigger): void {
  const { timing, events, columns, transitions, isForEachRow } = statement;
  const invalid = (message: string): SqlError =>
    new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
  if (isForEachRow && relation.kind === 'table') {
    if (isPartitioned(relation)) {
      const detail = 'ROW triggers with transition tables are not supported on partitioned tables.';
      throw notSupported(`"${relation.name}" is a partitioned table`).with({ detail });
    }
    if ((relation.family?.parentIds.length ?? 0) > 0) {
      const kind = isPartition(relation) ? 'partitions' : 'inheritance children';
      throw notSupported(`ROW triggers with transition tables are not supported on ${kind}`);
    }
  }
  if (timing !== 'after')
    throw invalid('transition table name can only be specified for an AFTER trigger');
  if (events.includes('truncate')) {
    throw notSupported('TRUNCATE triggers with transition tables are not supported');
  }
  if (events.length > 1) {
    throw notSupported(
      'transition tables cannot be specified for triggers with more than one event',
    );
  }
  if (columns.length > 0) {
    throw notSupported('transition tables cannot be specified for triggers with column lists');
  }
  for (const [i, { isNew, name }] of transitions.entries()) {
    const [word, other, lacking] = isNew
      ? ['NEW', 'an INSERT', 'delete']
      : ['OLD', 'a DELETE', 'insert'];
    if (events[0] === lacking) {
      throw invalid(`${word} TABLE can only be specified for ${other} or UPDATE trigger`);
    }
    const before = transitions.slice(0, i);
    if (before.some((each) => each.isNew === isNew)) {
      throw invalid(`${word} TABLE cannot be specified multiple times`);
    }
    if (before.some((each) => each.name === name)) {
      throw invalid('OLD TABLE name and NEW TABLE name cannot be the same');
    }
  }
}
