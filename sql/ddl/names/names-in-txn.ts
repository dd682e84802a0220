/**
 * Resolves names in definitions that the catalog will store, such as a view's query or a policy's conditions. The
 * lookups are reads of the transaction, so it cannot commit if a name comes to mean something else in the meantime.
 */
import type { Steps } from '../../../base/steps.ts';
import type { CatalogNames, FindCollation, FindType } from '../../catalog/catalog-names.ts';
import { CatalogMiss } from '../../catalog/catalog-names.ts';
import type { Descriptor, RelationDescriptor, ViewUse } from '../../catalog/descriptors.ts';
import { asRelation, collationOfDescriptor, namedIndexes } from '../../catalog/descriptors.ts';
import { keyName, parseKeyName } from '../../catalog/namespaces.ts';
import { databaseNamed } from '../../catalog/roles/databases.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { VERSION_SETTING, serverVersionOf } from '../../catalog/system/server-version.ts';
import { typeOfDescriptor } from '../../catalog/types/row-types.ts';
import type {
  DictionaryDescriptor,
  FindConfiguration,
} from '../../catalog/types/search-objects.ts';
import { asConfiguration } from '../../catalog/types/search-objects.ts';
import {
  systemRelationAfterPath,
  systemRelationInPath,
} from '../../catalog/system/system-table.ts';
import type { ExtensionEntry, SchemaEntry } from '../../catalog/store/catalog-entries.ts';
import { withBuiltInSchemas } from '../../catalog/store/catalog-entries.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { requireTypeUsage } from './type-usage.ts';
import { routinesNamed } from './overloads.ts';
import type { SchemaEditor } from '../schema-editor.ts';
import { retryBinding } from '../../catalog/binding-retry.ts';
import { wait } from '../../../base/steps.ts';
import { assert } from '../../../base/assert.ts';
import type { Collation } from '../../types/text/collation.ts';
import { defaultCollationIn } from '../../catalog/roles/database-locale.ts';
import { SAFE_DEFAULTS_VERSION } from '../../../base/version.ts';
import { EvaluationWait } from '../../exec/evaluation-wait.ts';

/**
 * Runs `bind` with names resolved in the transaction, and checks USAGE on the types that it names. `replace` transforms
 * each descriptor that is looked up by id, to try out a catalog change.
 */
export function* withNamesInTxn<T>(
  editor: SchemaEditor,
  bind: (names: CatalogNames) => T,
  replace?: (found: Descriptor) => Descriptor,
): Steps<T> {
  const { bound, types } = yield* bindInTxn(editor, bind, replace);
  for (const type of types) yield* requireTypeUsage(editor, type);
  return bound;
}

/**
 * Runs `bind` without checking USAGE on types, for names that only identify an object. Also returns the types that were
 * looked up by name.
 */
export function* bindInTxn<T>(
  editor: SchemaEditor,
  bind: (names: CatalogNames) => T,
  replace?: (found: Descriptor) => Descriptor,
): Steps<{ readonly bound: T; readonly types: ReadonlySet<SqlType> }> {
  const names = new NamesInTxn(editor, yield* editor.ports.catalog.roles());
  const bound = yield* retryBinding(
    () => wait(bind(names)),
    (miss) => names.lookUp(miss, replace),
    resolveWait,
  );
  return { bound, types: names.types };
}

/** The check of a literal that names an object may have to wait for the catalog. */
function resolveWait(error: unknown): Steps<void> {
  if (error instanceof EvaluationWait) return error.resolve(undefined);
  throw error;
}

class NamesInTxn implements CatalogNames {
  /** The types that were found by name. */
  readonly types = new Set<SqlType>();
  readonly #editor: SchemaEditor;
  readonly #found = new Map<string, Descriptor | undefined>();
  readonly #routines = new Map<string, readonly RoutineDescriptor[]>();
  readonly #indexes = new Map<string, ViewUse>();
  readonly #roles: RolesDescriptor;
  #schemas: readonly SchemaEntry[] | undefined;
  #extensions: readonly ExtensionEntry[] | undefined;

  constructor(editor: SchemaEditor, roles: RolesDescriptor) {
    this.#editor = editor;
    this.#roles = roles;
  }

  isCurrentDatabase(name: string): boolean {
    return databaseNamed(this.#roles, name)?.oid === this.#editor.ports.catalog.database;
  }

  relation(schema: string | undefined, name: string): RelationDescriptor | undefined {
    const { ports } = this.#editor;
    const version = serverVersionOf(ports.currentSetting(VERSION_SETTING));
    const system = systemRelationInPath(ports.searchPath, schema, name, version);
    return (
      system ??
      asRelation(this.#named(schema, name)) ??
      systemRelationAfterPath(schema, name, version)
    );
  }

  readonly type: FindType = (schema, name) => {
    const type = typeOfDescriptor(
      this.#named(schema, keyName('type', name)) ?? this.relation(schema, name),
    );
    if (type !== undefined) this.types.add(type);
    return type;
  };

  get defaultCollation(): Collation | undefined {
    return defaultCollationIn(this.#roles);
  }

  get searchPath(): readonly string[] {
    return this.#editor.ports.searchPath;
  }

  overloadsSystem(name: string): boolean {
    return this.#roles.overloadedNames?.includes(name) === true;
  }

  extensionSchema(name: string): string | undefined {
    if (this.#extensions === undefined) throw new CatalogMiss({ kind: 'extensions' });
    return this.#extensions.find((each) => each.name === name)?.schema;
  }

  routines(schema: string | undefined, name: string): readonly RoutineDescriptor[] {
    const known = this.#routines.get(`${schema ?? ''}\0${name}`);
    if (known === undefined)
      throw new CatalogMiss({ kind: 'named', schema, name: keyName('routine', name) });
    return known;
  }

  readonly configuration: FindConfiguration = (schema, name) => {
    return asConfiguration(this.#named(schema, keyName('text search configuration', name)));
  };

  dictionary(schema: string | undefined, name: string): DictionaryDescriptor | undefined {
    const found = this.#named(schema, keyName('text search dictionary', name));
    return found?.kind === 'text search dictionary' ? found : undefined;
  }

  index(schema: string | undefined, name: string): ViewUse | undefined {
    if (!this.#mayStoreNewUses || this.#named(schema, name) !== undefined) return undefined;
    return this.#indexes.get(`${schema ?? ''}\0${name}`);
  }

  schemaOid(name: string): number | undefined {
    if (!this.#mayStoreNewUses) return undefined;
    if (this.#schemas === undefined) throw new CatalogMiss({ kind: 'schema', schema: name });
    return this.#schemas.find((each) => each.name === name)?.oid;
  }

  /** Release 8 would take the use of an index or a schema for that of a relation. */
  get #mayStoreNewUses(): boolean {
    return this.#editor.ports.clusterVersion() >= SAFE_DEFAULTS_VERSION;
  }

  readonly collation: FindCollation = (schema, name) => {
    const found = this.#named(schema, keyName('collation', name));
    return found?.kind === 'collation' ? collationOfDescriptor(found) : undefined;
  };

  #named(schema: string | undefined, name: string): Descriptor | undefined {
    const key = `${schema ?? ''}\0${name}`;
    if (this.#found.has(key)) return this.#found.get(key);
    throw new CatalogMiss({ kind: 'named', schema, name });
  }

  byId(id: number): Descriptor | undefined {
    const key = String(id);
    if (this.#found.has(key)) return this.#found.get(key);
    throw new CatalogMiss({ kind: 'descriptor', id });
  }

  *lookUp({ entry }: CatalogMiss, replace?: (found: Descriptor) => Descriptor): Steps<void> {
    if (entry.kind === 'extensions') {
      this.#extensions = yield* this.#editor.ports.catalog.entries.extensions();
      return;
    }
    if (entry.kind === 'descriptor') {
      const found = yield* this.#editor.ports.catalog.descriptorInTxn(entry.id);
      this.#found.set(String(entry.id), found && replace ? replace(found) : found);
      return;
    }
    if (entry.kind === 'schema') {
      this.#schemas = withBuiltInSchemas(yield* this.#editor.ports.catalog.entries.schemas());
      return;
    }
    assert(entry.kind === 'named', 'DDL knows the roles');
    const { schema } = entry;
    const { namespace, name } = parseKeyName(entry.name);
    const editor = this.#editor;
    const key = `${schema ?? ''}\0${entry.name}`;
    if (namespace === 'routine') {
      this.#routines.set(`${schema ?? ''}\0${name}`, yield* routinesNamed(editor, schema, name));
    } else if (namespace === 'relation') {
      const found = yield* editor.find({ catalog: undefined, schema, name, position: 0 });
      this.#found.set(key, found?.kind === 'index' ? undefined : found?.descriptor);
      if (found?.kind === 'index' && found.descriptor.kind === 'table') {
        const { id: relationId, schema: home } = found.descriptor;
        const indexOid = namedIndexes(found.descriptor).find((each) => each.name === name)?.oid;
        this.#indexes.set(key, { relationId, schema: home, name, columns: [], indexOid });
      }
    } else this.#found.set(key, yield* editor.findIn(namespace, { schema, name }));
  }
}
