/** Answers the partition information functions from one catalog snapshot. */
import {
  childIdsOf,
  isPartition,
  isPartitioned,
} from '../../catalog/partitions/inheritance-tree.ts';
import {
  deparsePartitionBound,
  deparsePartitionConstraint,
  deparsePartitionKey,
} from '../../catalog/partitions/partition-deparse.ts';
import type { PartitionHooks, PartitionNode } from '../../functions/system/partition-functions.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { FormatContext } from '../../types/format-context.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';
import { indexesOf } from '../table-parts.ts';

export class PartitionLookups implements PartitionHooks {
  readonly #schema: SchemaSnapshot;
  readonly #collationName: (oid: number) => string;

  constructor(schema: SchemaSnapshot, collationName: (oid: number) => string) {
    this.#schema = schema;
    this.#collationName = collationName;
  }

  key(oid: number): string | null {
    const table = this.#table(oid);
    const key = table?.family?.key;
    return table && key ? deparsePartitionKey(table, key, this.#collationName) : null;
  }

  bound(oid: number, format: FormatContext): string | null {
    const table = this.#table(oid);
    const place = table?.family?.places?.[0];
    return table && place ? deparsePartitionBound(table, place, format) : null;
  }

  constraint(oid: number, format: FormatContext): string | null {
    const table = this.#table(oid);
    return (table && deparsePartitionConstraint(table, format)) ?? null;
  }

  node(oid: number): PartitionNode | undefined {
    const relation = this.#schema.relation(oid);
    if (relation?.kind === 'table') {
      const isLeaf = !isPartitioned(relation);
      if (isLeaf && !isPartition(relation)) return undefined;
      return { parent: relation.family?.parentIds[0], children: childIdsOf(relation), isLeaf };
    }
    if (relation?.kind !== 'index') return undefined;
    const { table, index } = relation;
    const isLeaf = !isPartitioned(table);
    if (isLeaf && index.parentOid === undefined) return undefined;
    const children = childIdsOf(table)
      .flatMap((id) => this.#table(id) ?? [])
      .flatMap(indexesOf)
      .flatMap((part) => (part.parentOid === oid ? (part.oid ?? []) : []));
    return { parent: index.parentOid, children, isLeaf };
  }

  #table(oid: number): TableDescriptor | undefined {
    const found = this.#schema.descriptor(oid);
    return found?.kind === 'table' ? found : undefined;
  }
}
