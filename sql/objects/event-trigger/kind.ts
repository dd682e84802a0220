/** Event triggers as catalog objects. */
import type { Steps } from '../../../base/steps.ts';
import { dependency, addressOf, addressAt } from '../../catalog/dependencies.ts';
import type { EventTriggerDescriptor } from '../../catalog/event-triggers.ts';
import { keyName } from '../../catalog/namespaces.ts';
import { NO_SCHEMA } from '../../catalog/publications.ts';
import type { DescriptorKind } from '../../ddl/object-kind.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { descriptorOperations, nothing } from '../common-operations.ts';

export const EVENT_TRIGGER_KIND: DescriptorKind<EventTriggerDescriptor> = {
  ...descriptorOperations('event trigger'),
  describe: (_editor, { name }) => `event trigger ${name}`,
  checkAlter: nothing,
  checkMove: (editor, _trigger, { name }) => requireFreeEventTriggerName(editor, name),
  *checkOwner(editor, trigger, owner) {
    yield* editor.requireOwner(trigger);
    if ((yield* editor.privilegesOf(owner)).isSuperuser) return;
    throw new SqlError(
      SQLSTATE.INSUFFICIENT_PRIVILEGE,
      `permission denied to change owner of event trigger "${trigger.name}"`,
      { hint: 'The owner of an event trigger must be a superuser.' },
    );
  },
  references: (trigger) => [
    dependency(addressOf(trigger), addressAt('routine', trigger.routineId)),
  ],
  remap: (trigger, ids) => ({ ...trigger, id: ids(trigger.id), routineId: ids(trigger.routineId) }),
};

export function* requireFreeEventTriggerName(editor: SchemaEditor, name: string): Steps<void> {
  if (!(yield* editor.isNameTaken(NO_SCHEMA, keyName('event trigger', name)))) return;
  throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, `event trigger "${name}" already exists`);
}
