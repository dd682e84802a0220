/** The queries of views in the system catalogs. The views themselves are shown with the other relations. */
import { CLASS } from '../../catalog/system/oids.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { definitionOf } from '../../catalog/tables/table-kinds.ts';
import { viewNodeTree } from '../../pg-catalog/deparse/view-node-tree.ts';
import type { PartIntrospection } from '../../pg-catalog/introspection.ts';
import { NO_INTROSPECTION } from '../../pg-catalog/introspection.ts';
import { partNaming } from '../../pg-catalog/object-naming.ts';
import type { RelationFacts } from '../../pg-catalog/relation-facts.ts';
import { ofRelations } from '../../pg-catalog/row-sources.ts';

export const RULE_INTROSPECTION: PartIntrospection = {
  ...NO_INTROSPECTION,
  rows: { pg_rewrite: [ofRelations(ruleRows)] },
  ...partNaming('rule', CLASS.rule, (relation) => {
    const view = definitionOf(relation);
    return view === undefined ? [] : [{ oid: view.ruleOid, name: '_RETURN' }];
  }),
};

/**
 * Yields a view's `pg_rewrite` row. PostgreSQL represents a view as a `_RETURN` rule that substitutes the view's query.
 */
function* ruleRows({ relation, others }: RelationFacts): Iterable<SystemRow> {
  const view = definitionOf(relation);
  if (view?.ruleOid === undefined) return;
  yield {
    oid: view.ruleOid,
    rulename: '_RETURN',
    ev_class: view.id,
    ev_type: '1',
    ev_enabled: 'O',
    is_instead: true,
    ev_qual: '<>',
    ev_action: viewNodeTree(view, others),
  };
}
