/**
 * Finds the live objects that have the names of objects in a backup, and decides whether a restored table can use them.
 * It can if its values, indexes and constraints mean the same with the live object. Labels, fields and columns are
 * matched by name.
 */
import type { Steps } from '../../base/steps.ts';
import type { Dependency } from '../catalog/dependencies.ts';
import type { Descriptor, Ownable } from '../catalog/descriptors.ts';
import { asRelation, columnsByName, isOwnable, namedIndexes } from '../catalog/descriptors.ts';
import { keyName, keyNameOf } from '../catalog/namespaces.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { inputTypes } from '../catalog/routines/routines.ts';
import { withBuiltInSchemas } from '../catalog/store/catalog-entries.ts';
import { typeOfDescriptor } from '../catalog/types/row-types.ts';
import { routinesInSchema } from '../ddl/names/overloads.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { idMapOf } from '../objects/remap.ts';
import { enumOidOf, isFixedOid } from '../types/enumeration.ts';
import type { SqlType } from '../types/sql-type.ts';
import { typeOid } from '../types/sql-type.ts';
import type { BackupDatabase } from './backup-catalog.ts';
import { hasLabelsInOrder } from './converted-values.ts';
import type { NewIds } from './new-ids.ts';
import { definitionOfCollation, isSameBehavior } from '../types/text/collation.ts';

export class LiveObjects {
  readonly #editor: SchemaEditor;
  readonly #source: BackupDatabase;
  readonly #found = new Map<number, Ownable | undefined>();
  /** Maps the ids that have been looked up. An object without a live namesake gets an id that matches nothing. */
  readonly #ids = idMapOf((id) =>
    this.#source.descriptors.has(id) ? (this.#found.get(id)?.id ?? -id) : undefined,
  );

  constructor(editor: SchemaEditor, source: BackupDatabase) {
    this.#editor = editor;
    this.#source = source;
  }

  /** Returns the live object that has the name of the backup's object `id`. It may be of another kind. */
  *namesake(id: number): Steps<Ownable | undefined> {
    const stored = this.#source.descriptors.get(id);
    if (stored === undefined || !isOwnable(stored)) return undefined;
    if (!this.#found.has(id)) {
      const found = yield* this.#lookUp(stored);
      this.#found.set(id, found !== undefined && isOwnable(found) ? found : undefined);
    }
    return this.#found.get(id);
  }

  *#lookUp(stored: Ownable): Steps<Descriptor | undefined> {
    const { catalog } = this.#editor;
    const { id, kind, schema, name } = stored;
    if (isFixedOid(id)) return yield* catalog.descriptorInTxn(id);
    if (kind === 'routine') return yield* this.#sameSignature(stored);
    let entry = yield* catalog.nameInTxn(schema, keyNameOf(stored));
    if (entry === undefined && kind === 'type') {
      // The row type of a table or view also takes the name.
      entry = yield* catalog.nameInTxn(schema, keyName('relation', name));
      if (entry?.kind === 'sequence') return undefined;
    }
    if (entry === undefined || entry.kind === 'index') return undefined;
    return yield* catalog.descriptorInTxn(entry.id);
  }

  *#sameSignature(stored: RoutineDescriptor): Steps<RoutineDescriptor | undefined> {
    const oidsOf = (routine: RoutineDescriptor): number[] => inputTypes(routine).map(typeOid);
    for (const oid of oidsOf(stored)) yield* this.namesake(enumOidOf(oid));
    const signature = oidsOf(stored).map(this.#ids).join();
    const all = yield* routinesInSchema(this.#editor, stored.schema, stored.name);
    return all.find((each) => oidsOf(each).join() === signature);
  }

  /** Checks that `live` can stand for `stored` at the far end of `edge`. */
  *canReplace(stored: Ownable, live: Ownable, { from, to, type }: Dependency): Steps<boolean> {
    if (stored.kind !== live.kind) return false;
    if (stored.kind === 'routine' && live.kind === 'routine') {
      if (!(yield* this.#isSameType(stored.result, live.result))) return false;
      // Triggers and policies call the current version. An embedded function has computed or checked stored values.
      return type !== 'embedded' || definitionOf(stored) === definitionOf(live);
    }
    const [before, now] = [typeOfDescriptor(stored), typeOfDescriptor(live)];
    if (before === undefined || now === undefined)
      return definitionOf(stored) === definitionOf(live);
    const [relation, liveRelation] = [asRelation(stored), asRelation(live)];
    if (relation === undefined || liveRelation === undefined || to.kind === 'type')
      return yield* this.#isSameType(before, now);
    if (to.kind === 'constraint' && from.id !== to.id)
      return live.kind === 'table' && live.hasPrimaryKey;
    if (to.kind === 'index' && stored.kind === 'table' && live.kind === 'table') {
      const index = namedIndexes(stored).find(({ oid }) => oid === to.part);
      return namedIndexes(live).some(({ name }) => name === index?.name);
    }
    const column = columnsByName(relation).find(({ id }) => id === to.part);
    if (to.kind !== 'column' || column === undefined) return true;
    const liveColumn = columnsByName(liveRelation).find(({ name }) => name === column.name);
    return liveColumn !== undefined && (yield* this.#isSameType(column.type, liveColumn.type));
  }

  /** Checks that `now` is the namesake of `before`, and that all values of `before` are valid and equal in it. */
  *#isSameType(before: SqlType, now: SqlType): Steps<boolean> {
    yield* this.namesake(enumOidOf(typeOid(before)));
    if (this.#ids(typeOid(before)) !== typeOid(now) || before.name !== now.name) return false;
    if (before.modifier !== now.modifier || !isSameBehavior(before.collation, now.collation))
      return false;
    const [had, has] = [before.domain, now.domain];
    if (had !== undefined || has !== undefined) {
      if (had === undefined || has === undefined || (has.isNotNull && !had.isNotNull)) return false;
      const isChecked = has.checks.every(
        ({ sql, isNotValidated }) =>
          isNotValidated === true ||
          had.checks.some((check) => check.sql === sql && check.isNotValidated !== true),
      );
      return isChecked && (yield* this.#isSameType(had.base, has.base));
    }
    const [inner, innerNow] = [before.element ?? before.subtype, now.element ?? now.subtype];
    if (inner !== undefined && innerNow !== undefined)
      return yield* this.#isSameType(inner, innerNow);
    if (before.fields === undefined) return hasLabelsInOrder(before, now);
    if (before.fields.length !== now.fields?.length) return false;
    for (const [i, { name, type }] of before.fields.entries()) {
      const field = now.fields[i];
      if (field?.name !== name) return false;
      if (!(yield* this.#isSameType(type, field.type))) return false;
    }
    return true;
  }

  /** Makes stored values of OID alias types refer to the live objects that have the same names. */
  *noteNamesakes(ids: NewIds): Steps<void> {
    const { catalog } = this.#editor;
    for (const [id, stored] of this.#source.descriptors) {
      const live = yield* this.namesake(id);
      if (live !== undefined) ids.noteLive(id, live.id);
      if (stored.kind !== 'table' || live?.kind !== 'table') continue;
      for (const { name, oid } of namedIndexes(stored)) {
        const liveOid = namedIndexes(live).find((index) => index.name === name)?.oid;
        if (oid !== undefined && liveOid !== undefined) ids.noteLive(oid, liveOid);
      }
    }
    const schemas = withBuiltInSchemas(yield* catalog.entries.schemas());
    for (const { name, oid } of this.#source.schemas) {
      const live = schemas.find((each) => each.name === name);
      if (live !== undefined) ids.noteLive(oid, live.oid);
    }
  }
}

/** Returns the properties on which the results of a function, collation or text search object depend. */
function definitionOf(object: Ownable): string {
  switch (object.kind) {
    case 'routine': {
      const { word, language, body, isStrict, volatility, parameters } = object;
      const inputs = parameters.map(({ name, mode, defaultSql }) => [name, mode, defaultSql]);
      return JSON.stringify([word, language, body, isStrict, volatility, inputs]);
    }
    case 'collation':
      return JSON.stringify(definitionOfCollation(object));
    case 'text search configuration':
      return JSON.stringify(object.mappings, (key, value: unknown) => (key === 'oid' ? 0 : value));
    case 'text search dictionary':
      return JSON.stringify([object.template, object.options]);
    default:
      return '';
  }
}
