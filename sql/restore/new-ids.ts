/**
 * The ids that a restore gives to the objects of a backup. The backup's own ids cannot be kept, because the target may
 * have used or reserved them. Ids that are reserved together keep their order, and so the order of creation.
 * Partitions get the ids of their partition groups instead.
 */
import type { ReserveMemory } from '../../base/kv/backups.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import { DERIVED_OIDS } from '../catalog/tables/part-oids.ts';
import { TEMPORARY_IDS } from '../catalog/temporary/temporary-ids.ts';
import type { ObjectIds } from '../ddl/object-ids.ts';
import type { IdMap } from '../ddl/object-kind.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { LocalDescriptor } from '../objects/database/contents.ts';
import { remapDescriptor } from '../objects/database/contents.ts';
import { idMapOf } from '../objects/remap.ts';
import { enumOidOf } from '../types/enumeration.ts';
import { withMappedValues } from './descriptor-values.ts';
import { mapOids, storesOids } from './oid-values.ts';
import { partitionGroupOf, withoutDefinition } from '../catalog/partitions/partition-groups.ts';

/** The most ids that one restore translates. */
const IDS_MAX = 2_000_000;
/** The estimated memory of a translated id. */
const ID_BYTES = 64;

interface Renumbering {
  readonly database: number;
  readonly others?: Iterable<number>;
  readonly reused?: ReadonlyMap<number, number>;
}

export class NewIds {
  readonly #objectIds: ObjectIds;
  readonly #reserveMemory: ReserveMemory;
  readonly #new = new Map<number, number>();
  /** The live objects that stored values refer to, by their ids in the backup. */
  readonly #live = new Map<number, number>();

  /** Maps the ids that have been reserved. */
  readonly of: IdMap = idMapOf((id) => this.#new.get(id));
  /**
   * Maps a value of an OID alias type. If its object is neither restored nor live, the new id belongs to no object, so
   * the value cannot come to name a wrong one.
   */
  readonly ofValue: IdMap = idMapOf((id) => this.#live.get(id) ?? this.#new.get(id));

  constructor(objectIds: ObjectIds, reserveMemory: ReserveMemory) {
    this.#reserveMemory = reserveMemory;
    this.#objectIds = objectIds;
  }

  /** Makes values refer to a live object. The first choice stays, because rows may have been loaded with it. */
  noteLive(id: number, liveId: number): void {
    if (!this.#live.has(id) && !this.#new.has(id)) this.#live.set(id, liveId);
  }

  /** Reserves a new id for each of these that has none yet. Built-in objects keep their OIDs. */
  *reserve(oids: Iterable<number>): Steps<void> {
    const wanted = new Set<number>();
    for (const oid of oids) {
      const id = enumOidOf(oid);
      const isOwn = (id >= FIRST_OBJECT_ID && id < TEMPORARY_IDS.first) || id >= DERIVED_OIDS;
      if (isOwn && !this.#new.has(id)) wanted.add(id);
    }
    if (wanted.size === 0) return;
    if (this.#new.size + wanted.size > IDS_MAX) {
      const message = `cannot restore more than ${IDS_MAX} different OIDs with one statement`;
      throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
    }
    this.#reserveMemory(wanted.size * ID_BYTES);
    const sorted = Float64Array.from(wanted).sort();
    let next: number;
    // Another cluster can hand out the same ids. A restored lease is recognized only by its table's new id.
    do next = yield* wait(this.#objectIds.reserve(wanted.size));
    while (keepsAny(sorted, next));
    for (const id of sorted) this.#new.set(id, next++);
  }

  /**
   * Returns the descriptors with new ids. References to the objects in `reused` get the ids given there. The `others`
   * are reserved in the same step. Partitions join the partition groups of `database`.
   */
  *renumber(
    { ports }: SchemaEditor,
    descriptors: readonly LocalDescriptor[],
    { database, others = [], reused }: Renumbering,
  ): Steps<LocalDescriptor[]> {
    const seen = new Set(others);
    const note: IdMap = (id) => (seen.add(id), id);
    const mapped = (each: LocalDescriptor, ids: IdMap, values: IdMap): LocalDescriptor => {
      if (each.kind !== 'table' || !storesOids(each))
        return remapDescriptor(ports.kinds, each, ids);
      const table = withMappedValues(each, each, (value, type) => mapOids(type, value, values));
      return remapDescriptor(ports.kinds, table, ids);
    };
    for (const descriptor of descriptors) {
      yield* ports.yieldIfDue();
      mapped(descriptor, note, note);
      const group = this.#new.has(descriptor.id)
        ? undefined
        : partitionGroupOf(database, descriptor);
      if (group !== undefined)
        this.#new.set(descriptor.id, yield* wait(this.#objectIds.nextInGroup(group)));
    }
    yield* this.reserve(seen);
    const ids = idMapOf((id) => reused?.get(id) ?? this.#new.get(id));
    const renumbered: LocalDescriptor[] = [];
    for (const descriptor of descriptors) {
      yield* ports.yieldIfDue();
      const copy = mapped(descriptor, ids, this.ofValue);
      const after = ports.versionsDefinitions === true ? copy : withoutDefinition(copy);
      // The version of a table must be above `LOADING_VERSION`.
      renumbered.push(after.kind === 'table' ? { ...after, version: after.version + 1 } : after);
    }
    return renumbered;
  }
}

function keepsAny(ids: Float64Array, firstNew: number): boolean {
  return ids.some((id, i) => id === firstNew + i);
}
