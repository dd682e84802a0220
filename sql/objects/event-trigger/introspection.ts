/** Event triggers in the system catalogs. */
import type { EventTriggerDescriptor } from '../../catalog/event-triggers.ts';
import { ownerOf } from '../../catalog/roles/role-privileges.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import type { Introspection } from '../../pg-catalog/introspection.ts';
import { globalNaming } from '../../pg-catalog/object-naming.ts';
import { ofNonRelations } from '../../pg-catalog/row-sources.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import { FIRINGS } from '../trigger/introspection.ts';

export const EVENT_TRIGGER_INTROSPECTION: Introspection = {
  rows: { pg_event_trigger: [ofNonRelations((schema) => triggersIn(schema).map(triggerRow))] },
  ...globalNaming('event trigger', CLASS.eventTrigger, (schema) =>
    triggersIn(schema).map(({ id, name }) => ({ oid: id, name })),
  ),
};

function triggersIn({ nonRelations }: SchemaSnapshot): EventTriggerDescriptor[] {
  return nonRelations.descriptors.filter((each) => each.kind === 'event trigger');
}

function triggerRow(trigger: EventTriggerDescriptor): SystemRow {
  return {
    oid: trigger.id,
    evtname: trigger.name,
    evtevent: trigger.event,
    evtowner: ownerOf(trigger),
    evtfoid: trigger.routineId,
    evtenabled: FIRINGS[trigger.firing],
    evttags: trigger.tags,
  };
}
