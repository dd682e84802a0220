/** The foreign keys of restored tables that reference tables outside the restore. They must hold for the live rows. */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import type { ForeignKeyDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { referencedIndex } from '../catalog/descriptors.ts';
import { isPartitioned, readTree } from '../catalog/partitions/inheritance-tree.ts';
import { isLeaseTable } from '../catalog/tables/lease-table.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { checkTypes, updateReferencedTables } from '../objects/table/constraints/foreign-keys.ts';
import { LOADING_VERSION } from '../objects/table/indexes/load-records.ts';
import { tableWithId } from '../objects/table/partitions/inheritance-links.ts';
import { fullName } from '../parser/names/relation-names.ts';
import type { BackupDatabase } from './backup-catalog.ts';
import { addEndedLeases } from './coord-objects.ts';
import type { LiveObjects } from './live-objects.ts';
import type { Restore, TableLoad } from './restore-plan.ts';

const DROP_HINT = 'Add WITH (drop_foreign_keys) to restore the table without this foreign key.';

export class LiveForeignKeys {
  readonly #editor: SchemaEditor;
  readonly #restore: Restore;
  readonly #mayDrop: boolean;
  /** The keys to live tables, by their new OIDs. */
  readonly #keys = new Map<number | undefined, ForeignKeyDescriptor>();
  /** The OIDs of the keys that do not hold. The copies of a key in partitions count as that key. */
  readonly #violated = new Set<number | undefined>();

  constructor(editor: SchemaEditor, restore: Restore, mayDrop: boolean) {
    this.#editor = editor;
    this.#restore = restore;
    this.#mayDrop = mayDrop;
  }

  /** Points the keys of a table at the live tables and columns of the same names. It reads no rows. */
  *resolve(
    { before, after }: Pick<TableLoad, 'before' | 'after'>,
    from: { source: BackupDatabase; live: LiveObjects; isRestored: (id: number) => boolean },
  ): Steps<TableDescriptor> {
    const foreignKeys: ForeignKeyDescriptor[] = [];
    for (const [i, key] of after.foreignKeys.entries()) {
      const id = must(before.foreignKeys[i]).referencedTableId;
      if (from.isRestored(id)) {
        foreignKeys.push(key);
        continue;
      }
      const stored = must(from.source.descriptors.get(id)) as TableDescriptor;
      const found = yield* from.live.namesake(id);
      try {
        const moved = keyTo(after, key, stored, found?.kind === 'table' ? found : undefined);
        this.#keys.set(moved.oid, moved);
        foreignKeys.push(moved);
      } catch (error) {
        this.#dropOrThrow(key, error);
      }
    }
    return { ...after, foreignKeys };
  }

  /**
   * Checks the loaded rows, before the table has a descriptor. Writers of the referenced tables wait for the commit.
   */
  *verify(table: TableDescriptor): Steps<void> {
    const editor = this.#editor;
    const loaded = { ...table, version: LOADING_VERSION };
    for (const key of isPartitioned(table) ? [] : table.foreignKeys) {
      if (!this.#keys.has(key.oid) || key.isNotValidated === true) continue;
      const referenced = yield* tableWithId(editor, key.referencedTableId);
      yield* editor.lockOutWriters(referenced);
      if (isLeaseTable(referenced)) yield* addEndedLeases(editor, loaded, key, referenced);
      const tree = isPartitioned(referenced)
        ? yield* readTree(referenced, (id) => editor.descriptor(id))
        : undefined;
      try {
        yield* editor.ports.rows.verifyForeignKey({ table: loaded, key, referenced, tree });
      } catch (error) {
        if (!(error instanceof SqlError) || error.sqlState !== SQLSTATE.FOREIGN_KEY_VIOLATION)
          throw error;
        this.#dropOrThrow(this.#original(key), error);
        this.#violated.add(this.#original(key).oid);
      }
    }
  }

  withoutViolated(table: TableDescriptor): TableDescriptor {
    const isKept = (key: ForeignKeyDescriptor): boolean =>
      !this.#violated.has(this.#original(key).oid);
    return { ...table, foreignKeys: table.foreignKeys.filter(isKept) };
  }

  /** Lists the table in the live tables that it references. */
  register({ id, version, foreignKeys: all }: TableDescriptor): Steps<void> {
    const foreignKeys = all.filter(({ oid }) => this.#keys.has(oid));
    return updateReferencedTables(this.#editor, [], { id, version, foreignKeys });
  }

  #original(key: ForeignKeyDescriptor): ForeignKeyDescriptor {
    const parent = this.#keys.get(key.parentOid);
    return parent === undefined ? key : this.#original(parent);
  }

  #dropOrThrow({ name, parentOid }: ForeignKeyDescriptor, error: unknown): void {
    if (!(error instanceof SqlError)) throw error;
    if (!this.#mayDrop)
      throw error.with({
        hint: error.hint === undefined ? DROP_HINT : `${error.hint} ${DROP_HINT}`,
      });
    if (parentOid === undefined)
      this.#restore.notices.add(`foreign key "${name}" is not restored: ${error.message}`);
  }
}

function keyTo(
  table: TableDescriptor,
  key: ForeignKeyDescriptor,
  stored: TableDescriptor,
  live: TableDescriptor | undefined,
): ForeignKeyDescriptor {
  const references = `table "${table.name}" references table ${fullName(stored)}`;
  if (live === undefined) {
    throw new SqlError(SQLSTATE.UNDEFINED_TABLE, `${references}, which does not exist`, {
      hint: 'Restore both tables with one statement to keep the foreign key.',
    });
  }
  const referencedColumnIds = key.referencedColumnIds.map((id) => {
    const { name } = must(stored.columns.find((column) => column.id === id));
    return live.columns.find((column) => column.name === name && !column.isHidden)?.id ?? 0;
  });
  if (referencedIndex(live, referencedColumnIds, key.hasPeriod) === undefined) {
    throw new SqlError(
      SQLSTATE.INVALID_FOREIGN_KEY,
      `${references}, which no longer has a unique constraint on the referenced columns`,
    );
  }
  const moved = { ...key, referencedTableId: live.id, referencedColumnIds };
  checkTypes(table, moved, live);
  return moved;
}
