/** Records what one run of a DDL statement does. A statement has a journal only if it fires event triggers. */
import type { Steps } from '../../base/steps.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { CLASS } from '../catalog/system/oids.ts';
import type { CatalogLookups, ObjectAddress } from '../functions/catalog-lookups.ts';
import type { RewrittenTable, DdlCommand, DroppedObject } from '../functions/session-hooks.ts';

/** The results of `pg_event_trigger_table_rewrite_reason`. */
export const REWRITE_REASON = { computedValue: 2, newType: 4 } as const;

/** These objects have no schema of their own. When they are dropped, that of their table is reported. */
const TABLE_PARTS: ReadonlySet<number> = new Set([CLASS.default, CLASS.trigger, CLASS.policy]);

export interface WrittenDescriptor {
  readonly before: Descriptor | undefined;
  readonly after: Descriptor;
}

interface JournalPorts {
  /** Reads the catalog as the statement has left it so far. Undefined if no trigger needs the dropped objects. */
  readonly names: (() => Steps<CatalogLookups>) | undefined;
  readonly beforeRewrite: (table: RewrittenTable) => Steps<void>;
}

export class DdlJournal {
  readonly ports: JournalPorts;
  readonly writes: WrittenDescriptor[] = [];
  readonly commands: DdlCommand[] = [];
  /** Each object comes after its dependents. */
  readonly dropped: DroppedObject[] = [];

  constructor(ports: JournalPorts) {
    this.ports = ports;
  }

  /** `names` must have been read before the object was dropped. */
  noteDropped(
    names: CatalogLookups,
    address: ObjectAddress,
    isOriginal = true,
    isNormal = false,
  ): void {
    const found = address.catalog === CLASS.eventTrigger ? undefined : names.identify(address);
    if (found === undefined) return;
    const schema = TABLE_PARTS.has(address.catalog) ? found.names[0] : found.schema;
    const name = address.column === 0 ? found.name : undefined;
    this.dropped.push({ ...address, ...found, schema, name, isOriginal, isNormal });
  }
}
