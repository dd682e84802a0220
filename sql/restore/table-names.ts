/**
 * Names the tables of RESTORE TABLE and their parts. The name of a table must be free. Indexes, owned sequences and
 * statistics objects get another name if theirs is taken. After `orders AS old`, `orders_pkey` becomes `old_pkey`, and
 * the partition `y2026` becomes `old_y2026`.
 */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import type { IndexDescriptor, Ownable, TableDescriptor } from '../catalog/descriptors.ts';
import { ownedSequenceIds } from '../catalog/descriptors.ts';
import { childIdsOf } from '../catalog/partitions/inheritance-tree.ts';
import { SYSTEM_SCHEMAS } from '../catalog/store/catalog-entries.ts';
import { withRowRenamed } from '../catalog/tables/own-references.ts';
import { TEMPORARY_SCHEMA } from '../catalog/temporary/temporary-ids.ts';
import type { Place } from '../ddl/object-kind.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { NAME_BYTES, truncateName } from '../types/modules/strings.ts';
import type { SelectedTables } from './table-selection.ts';

/** Returns the objects under their new names. */
export function* withNewNames(
  editor: SchemaEditor,
  { tables, listed }: SelectedTables,
  objects: ReadonlyMap<number, Ownable>,
): Steps<Map<number, Ownable>> {
  const names = new FreeNames(editor);
  const named = new Map(objects);
  for (const object of objects.values()) {
    if (object.kind === 'sequence' && object.ownedBy === undefined) yield* names.take(object);
  }
  const places = new Map<number, Place>();
  const place = function (id: number, to: Place): Steps<void> {
    places.set(id, to);
    return names.take(to);
  };
  for (const [id, as] of listed) {
    const { schema } = must(tables.get(id));
    if (as !== undefined) yield* place(id, { schema: as.schema ?? schema, name: as.name });
  }
  // The descendants of a renamed table follow it. The loop also visits those that it adds.
  for (const [id, to] of places) {
    const parent = must(tables.get(id));
    for (const child of childIdsOf(parent).map((each) => must(tables.get(each)))) {
      if (places.has(child.id)) continue;
      const schema = to.schema === parent.schema ? child.schema : to.schema;
      if (to.name === parent.name) yield* place(child.id, { schema, name: child.name });
      else {
        const name = yield* names.choose(schema, [derived(child.name, parent.name, to.name)]);
        places.set(child.id, { schema, name });
      }
    }
  }
  for (const { id, schema, name } of tables.values())
    if (!places.has(id)) yield* place(id, { schema, name });

  for (const [id, to] of places) {
    const table = must(objects.get(id)) as TableDescriptor;
    named.set(id, withRowRenamed({ ...(yield* withNamedParts(names, table, to)), ...to }));
    for (const sequenceId of table.columns.flatMap(ownedSequenceIds)) {
      const sequence = must(objects.get(sequenceId));
      const name = yield* names.choose(to.schema, candidates(sequence.name, table, to));
      named.set(sequenceId, { ...sequence, schema: to.schema, name });
    }
  }
  return named;
}

function derived(name: string, table: string, newTable: string): string {
  return name.startsWith(`${table}_`) ? newTable + name.slice(table.length) : `${newTable}_${name}`;
}

/** Returns the names to try for a part of a table, best first. */
function candidates(name: string, table: Place, to: Place): string[] {
  if (table.name === to.name) return [name];
  const other = derived(name, table.name, to.name);
  // The copy leaves the names of the original free, even if that does not exist now.
  return name.startsWith(`${table.name}_`) ? [other] : [name, other];
}

function* withNamedParts(
  names: FreeNames,
  table: TableDescriptor,
  to: Place,
): Steps<TableDescriptor> {
  const all: IndexDescriptor[] = [];
  // The index of a constraint must not get the name of another constraint of its table.
  const constraints = [...table.checks, ...table.foreignKeys].map(({ name }) => name);
  for (const index of [table.primary, ...table.indexes]) {
    const wanted = candidates(index.name, table, to);
    if (index === table.primary && !table.hasPrimaryKey) all.push(index);
    else {
      const name = yield* names.choose(to.schema, wanted, index.isConstraint ? constraints : []);
      all.push({ ...index, name });
    }
  }
  const [primary = table.primary, ...indexes] = all;
  const { traits } = table;
  if (traits?.columnGroups === undefined) return { ...table, primary, indexes };
  const columnGroups = [];
  for (const group of traits.columnGroups) {
    const name = yield* names.chooseForStatistics(to.schema, candidates(group.name, table, to));
    columnGroups.push({ ...group, name });
  }
  return { ...table, primary, indexes, traits: { ...traits, columnGroups } };
}

/** Returns the candidate for an attempt. After the last candidate, numbers are appended to it. */
export function nameAt(wanted: readonly string[], attempt: number): string {
  const suffix = attempt < wanted.length ? '' : String(attempt - wanted.length + 1);
  return truncateName(wanted[attempt] ?? must(wanted.at(-1)), NAME_BYTES - suffix.length) + suffix;
}

class FreeNames {
  readonly #editor: SchemaEditor;
  /** The relation names that this restore has taken, each with its schema. */
  readonly #taken = new Set<string>();
  /** The names of statistics objects, by schema. */
  readonly #statistics = new Map<string, Set<string>>();

  constructor(editor: SchemaEditor) {
    this.#editor = editor;
  }

  *take({ schema, name }: Place): Steps<void> {
    if (schema === TEMPORARY_SCHEMA || SYSTEM_SCHEMAS.includes(schema))
      throw notSupported(`cannot restore a table into schema "${schema}"`);
    if (yield* this.#tryTake(schema, name)) return;
    throw new SqlError(SQLSTATE.DUPLICATE_TABLE, `relation "${name}" already exists`, {
      hint: 'Restore the table under another name with RESTORE TABLE ... AS, or rename or drop the existing relation first.',
    });
  }

  *choose(
    schema: string,
    wanted: readonly string[],
    avoided: readonly string[] = [],
  ): Steps<string> {
    for (let attempt = 0; ; attempt++) {
      const name = nameAt(wanted, attempt);
      if (!avoided.includes(name) && (yield* this.#tryTake(schema, name))) return name;
    }
  }

  *chooseForStatistics(schema: string, wanted: readonly string[]): Steps<string> {
    let taken = this.#statistics.get(schema);
    if (taken === undefined) {
      const tables = yield* this.#editor.catalog.scans.descriptorsIn(schema, 'table');
      taken = new Set(
        tables.flatMap(({ traits }) => traits?.columnGroups ?? []).map(({ name }) => name),
      );
      this.#statistics.set(schema, taken);
    }
    for (let attempt = 0; ; attempt++) {
      const name = nameAt(wanted, attempt);
      if (taken.has(name)) continue;
      taken.add(name);
      return name;
    }
  }

  *#tryTake(schema: string, name: string): Steps<boolean> {
    const key = `${schema}\0${name}`;
    if (this.#taken.has(key) || (yield* this.#editor.isRelationNameTaken(schema, name)))
      return false;
    this.#taken.add(key);
    return true;
  }
}
