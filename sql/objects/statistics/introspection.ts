/** Extended statistics objects in the system catalogs. */
import { must } from '../../../base/assert.ts';
import { ownerOf } from '../../catalog/roles/role-privileges.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { fullName } from '../../parser/names/relation-names.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { columnGroupWith } from '../../pg-catalog/deparse/statistics-texts.ts';
import type { PartIntrospection } from '../../pg-catalog/introspection.ts';
import { inSchema } from '../../pg-catalog/object-naming.ts';
import type { RelationFacts } from '../../pg-catalog/relation-facts.ts';
import { ofRelations } from '../../pg-catalog/row-sources.ts';
import { columnNumbers } from '../../pg-catalog/table-parts.ts';
import { REGCLASS } from '../../types/sql-type.ts';

export const STATISTICS_INTROSPECTION: PartIntrospection = {
  rows: { pg_statistic_ext: [ofRelations(columnGroupRows)] },
  identities: {
    [CLASS.statistics](schema, shown, { object }) {
      const found = columnGroupWith(schema.tables, object);
      if (found === undefined) return undefined;
      const place = { schema: found.table.schema, name: found.group.name };
      // The object is in the schema of its table, so it needs qualifying if the table does.
      const isQualified = shown.nameOf(REGCLASS.oid, found.table.id) === fullName(found.table);
      const name = isQualified ? fullName(place) : quoteIdentifier(place.name);
      return inSchema('statistics object', place, name);
    },
  },
  addresses: {},
  comments(holder, add) {
    if (holder.kind !== 'table') return;
    for (const { oid, comment } of holder.traits?.columnGroups ?? [])
      add(CLASS.statistics, oid, comment);
  },
};

function* columnGroupRows({ relation, namespace }: RelationFacts): Iterable<SystemRow> {
  if (relation.kind !== 'table') return;
  for (const { oid, name, kinds, columnIds, target = -1 } of relation.traits?.columnGroups ?? []) {
    yield {
      oid,
      stxrelid: relation.id,
      stxname: name,
      stxnamespace: namespace,
      stxowner: ownerOf(relation),
      stxstattarget: target,
      stxkeys: columnIds.map((id) => must(columnNumbers(relation).get(id))),
      stxkind: kinds.map((kind) => kind.charCodeAt(0)),
    };
  }
}
