/** CREATE, ALTER and DROP EVENT TRIGGER. sql/session/statements/ddl-events.ts fires the triggers. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { type Address, addressOf } from '../../catalog/dependencies.ts';
import { type EventTriggerDescriptor, DDL_EVENTS } from '../../catalog/event-triggers.ts';
import { keyName } from '../../catalog/namespaces.ts';
import { NO_SCHEMA } from '../../catalog/publications.ts';
import { isEventTriggerFunction } from '../../catalog/routines/routines.ts';
import { alterObject } from '../../ddl/alter-object.ts';
import { dependOnRole } from '../../ddl/names/role-names.ts';
import { writtenName } from '../../ddl/names/schema-names.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { SqlError, notSupported, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CreateEventTrigger, AlterEventTrigger } from '../../parser/ast/ast-event-trigger.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import { owned } from '../role/owners.ts';
import { findFunction } from '../routine/function-lookup.ts';
import { findRoutine } from '../routine/named-routines.ts';
import { filterTag } from './command-tags.ts';
import { requireFreeEventTriggerName } from './kind.ts';

export function* createEventTrigger(
  editor: SchemaEditor,
  statement: CreateEventTrigger,
): Steps<void> {
  const { name } = statement;
  if (!(yield* editor.userPrivileges()).isSuperuser) {
    throw new SqlError(
      SQLSTATE.INSUFFICIENT_PRIVILEGE,
      `permission denied to create event trigger "${name}"`,
      {
        hint: 'Must be superuser to create an event trigger.',
      },
    );
  }
  const condition = conditionOf(statement);
  yield* requireFreeEventTriggerName(editor, name);
  const routineId = yield* functionOf(editor, statement.routine);
  dependOnRole(editor, yield* editor.roles(), editor.ports.user.oid);
  const id = yield* editor.newObjectId();
  yield* editor.takeName(NO_SCHEMA, keyName('event trigger', name), { kind: 'event', id });
  yield* editor.write({
    kind: 'event trigger',
    id,
    schema: NO_SCHEMA,
    name,
    version: 1,
    ...owned(editor.ports.user.oid, undefined),
    ...condition,
    routineId,
    firing: 'origin',
  });
}

function conditionOf({
  event: name,
  filters,
}: CreateEventTrigger): Pick<EventTriggerDescriptor, 'event' | 'tags'> {
  if (name === 'login') {
    const hint = 'Use ALTER ROLE ... SET to prepare sessions, and REVOKE CONNECT to restrict them.';
    throw notSupported('login event triggers are not supported', hint);
  }
  const event = DDL_EVENTS.find((each) => each === name);
  if (event === undefined) throw syntaxError(`unrecognized event name "${name}"`);
  for (const [i, { variable }] of filters.entries()) {
    if (variable !== 'tag') throw syntaxError(`unrecognized filter variable "${variable}"`);
    if (i > 0) throw syntaxError('filter variable "tag" specified more than once');
  }
  return { event, tags: filters[0]?.values.map((tag) => filterTag(event, tag)) };
}

function* functionOf(editor: SchemaEditor, name: QualifiedName): Steps<number> {
  const routine = yield* findRoutine(editor, 'routine', { name, args: [] });
  if (routine !== undefined && isEventTriggerFunction(routine)) return routine.id;
  if (routine === undefined) {
    const parts = [name.schema ?? [], name.name].flat();
    // This throws unless the function is built in.
    yield* findFunction(editor, { objectType: 'function', name: parts, on: undefined, args: [] });
  }
  const message = `function ${writtenName(name)} must return type event_trigger`;
  throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
}

export function* alterEventTrigger(
  editor: SchemaEditor,
  { name, change }: AlterEventTrigger,
): Steps<void> {
  const before = must(yield* ownedTrigger(editor, name, false));
  if (typeof change === 'object') yield* alterObject(editor, before, change);
  else yield* editor.write({ ...before, firing: change, version: before.version + 1 });
}

/** Resolves an event trigger that the user owns. Returns undefined if `ifExists` excuses its absence. */
export function* eventTriggerAddress(
  editor: SchemaEditor,
  name: string,
  ifExists: boolean,
): Steps<Address | undefined> {
  const found = yield* ownedTrigger(editor, name, ifExists);
  return found && addressOf(found);
}

function* ownedTrigger(
  editor: SchemaEditor,
  name: string,
  ifExists: boolean,
): Steps<EventTriggerDescriptor | undefined> {
  const found = (yield* editor.catalog.eventTriggers()).find((each) => each.name === name);
  const missing = `event trigger "${name}" does not exist`;
  if (found !== undefined) yield* editor.requireOwner(found);
  else if (ifExists) editor.ports.notice('00000', `${missing}, skipping`);
  else throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, missing);
  return found;
}
