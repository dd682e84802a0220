/** Changes to the stored SQL of an object (sql/plan/stored-texts.ts) that need a schema editor. */
import type { Steps } from '../../base/steps.ts';
import type { Descriptor, Ownable } from '../catalog/descriptors.ts';
import { withoutTemporary } from '../catalog/stored-names.ts';
import { bindInTxn } from '../ddl/names/names-in-txn.ts';
import { kindOfDescriptor } from '../ddl/object-kind.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { mapStoredSql, tryBind } from '../plan/stored-texts.ts';

/**
 * Returns the object with the primary keys that its SQL relies on. A query that groups by a table's primary key may
 * select the other columns too. It relies on the key if it would not bind without it.
 */
export function* withGroupingKeys(editor: SchemaEditor, holder: Ownable): Steps<Ownable> {
  const { bound } = yield* bindInTxn(editor, (names) =>
    mapStoredSql(holder, (text) => {
      // Only a shortcut: the printer always writes the clause in this form, and binding decides.
      if (!/\bGROUP BY\b/i.test(text.sql)) return {};
      const uses = text.uses.map((use) => {
        const table = use.columns.length === 0 ? undefined : names.byId(use.relationId);
        if (table?.kind !== 'table' || !table.hasPrimaryKey || use.keyOid !== undefined) return use;
        const byId = (id: number): Descriptor | undefined =>
          id === table.id ? { ...table, hasPrimaryKey: false } : names.byId(id);
        const needsKey =
          !tryBind(text, { ...withoutTemporary(names), byId }) && tryBind(text, names);
        return needsKey ? { ...use, keyOid: table.primary.constraintOid } : use;
      });
      return uses.every((use, i) => use === text.uses[i]) ? {} : { uses };
    }),
  );
  return bound;
}

/** Writes the result of `mapStoredSql` as the next version of the object, unless nothing has changed. */
export function* replaceStoredSql(
  editor: SchemaEditor,
  before: Ownable,
  after: Ownable,
): Steps<void> {
  if (after === before) return;
  yield* kindOfDescriptor(editor.ports.kinds, before).replace(editor, before, {
    ...after,
    version: before.version + 1,
  });
}
