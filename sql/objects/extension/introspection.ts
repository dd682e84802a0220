/** Extensions and their built-in members in the system catalogs. */
import { must } from '../../../base/assert.ts';
import type { CatalogAddress } from '../../catalog/dependencies.ts';
import { ownedObject, ownerOf } from '../../catalog/roles/role-privileges.ts';
import { BOOTSTRAP } from '../../catalog/roles/roles-descriptor.ts';
import { LANGUAGE_OIDS, plpgsqlHandlers } from '../../catalog/system/built-in-rows.ts';
import { CLASS, classOf } from '../../catalog/system/oids.ts';
import { aclTexts } from '../../catalog/system/owned-columns.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { OPERATOR_CLASS_LIST } from '../../catalog/tables/operator-classes.ts';
import { COORD, DUMPED_TABLES } from '../../coord/coord-schema.ts';
import { ALWAYS_INSTALLED } from './extensions.ts';
import { isScriptMember } from './members.ts';
import { extensionFunctionRows } from '../../pg-catalog/deparse/function-texts.ts';
import { EXTENSIONS, typeOidsOf } from '../../extensions/all-extensions.ts';
import type { Introspection } from '../../pg-catalog/introspection.ts';
import { globalNaming } from '../../pg-catalog/object-naming.ts';
import { ofNonRelations, ofSchema } from '../../pg-catalog/row-sources.ts';
import { depends } from '../../pg-catalog/rows/dependency-rows.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import { SHIPPED_DICTIONARIES } from '../../types/search/shipped.ts';
import { TEMPLATE_OIDS } from '../text-search/introspection.ts';

export const EXTENSION_INTROSPECTION: Introspection = {
  rows: {
    pg_extension: [ofSchema(extensionRows)],
    pg_depend: [ofNonRelations(extensionMemberRows), ofNonRelations(languageDependencyRows)],
    pg_proc: [ofNonRelations(extensionFunctionRows)],
    pg_init_privs: [ofSchema(initialPrivilegeRows)],
  },
  ...globalNaming('extension', CLASS.extension, ({ extensions }) => [
    { oid: PLPGSQL_OID, name: ALWAYS_INSTALLED },
    ...extensions,
  ]),
};

/** It is below the OIDs of user objects, so `pg_dump` omits the extension. */
const PLPGSQL_OID = 13559;

function* extensionRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  yield {
    oid: PLPGSQL_OID,
    extname: ALWAYS_INSTALLED,
    extnamespace: schema.schemaOid('pg_catalog'),
    extowner: BOOTSTRAP,
    extrelocatable: false,
    extversion: '1.0',
  };
  for (const { oid, name, schema: home } of schema.extensions) {
    yield {
      oid,
      extname: name,
      extnamespace: schema.schemaOid(home),
      extowner: ownerOf(ownedObject(schema.roles, 'e', oid)),
      extrelocatable: name !== COORD,
      extversion: EXTENSIONS.get(name)?.version ?? '1.0',
      ...(name === COORD && {
        extconfig: DUMPED_TABLES.map(([table]) => must(schema.named(COORD, table)).id),
        extcondition: DUMPED_TABLES.map(([, condition]) => condition),
      }),
    };
  }
}

function* initialPrivilegeRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  if (!schema.extensions.some(({ name }) => name === COORD)) return;
  for (const member of schema.descriptors.filter(isScriptMember)) {
    if (member.initialAcl === undefined) continue;
    const initprivs = aclTexts(schema.roles, member.initialAcl);
    yield { objoid: member.id, classoid: classOf(member), privtype: 'e', initprivs };
  }
}

/** Marks the members of extensions. Dumps then omit them and rely on CREATE EXTENSION. */
function* extensionMemberRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const { name, oid, schema: home } of schema.extensions) {
    if (name === COORD)
      yield depends([CLASS.schema, schema.schemaOid(COORD)], [CLASS.extension, oid], 'extension');
    else if (home !== 'pg_catalog')
      yield depends([CLASS.extension, oid], [CLASS.schema, schema.schemaOid(home)]);
    for (const other of schema.extensions) {
      if (EXTENSIONS.get(name)?.requires?.includes(other.name) === true)
        yield depends([CLASS.extension, oid], [CLASS.extension, other.oid]);
    }
    for (const member of membersOf(name))
      yield depends(member, [CLASS.extension, oid], 'extension');
  }
}

/** The handlers are not listed as members, because their OIDs are in the range that tools take for user objects. */
function* languageDependencyRows(): Iterable<SystemRow> {
  const language: CatalogAddress = [CLASS.language, LANGUAGE_OIDS.plpgsql];
  yield depends(language, [CLASS.extension, PLPGSQL_OID], 'extension');
  for (const oid of Object.values(plpgsqlHandlers()))
    yield depends(language, [CLASS.function, oid]);
}

function* membersOf(extension: string): Iterable<CatalogAddress> {
  for (const { oid } of OPERATOR_CLASS_LIST.filter((each) => each.extension === extension)) {
    yield [CLASS.operatorClass, oid];
    yield [CLASS.operatorFamily, oid];
  }
  for (const type of typeOidsOf(extension)) yield [CLASS.type, type];
  if (extension !== 'unaccent') return;
  yield [CLASS.dictionary, must(SHIPPED_DICTIONARIES.get(extension))];
  yield [CLASS.template, TEMPLATE_OIDS[extension]];
}
