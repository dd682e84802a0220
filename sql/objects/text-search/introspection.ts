/** Text search configurations and dictionaries in the system catalogs, with the built-in parser and templates. */
import { must } from '../../../base/assert.ts';
import { ownerOf } from '../../catalog/roles/role-privileges.ts';
import { BOOTSTRAP } from '../../catalog/roles/roles-descriptor.ts';
import { CLASS, classOf } from '../../catalog/system/oids.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import type { ConfigurationDescriptor } from '../../catalog/types/search-objects.ts';
import { asConfiguration, dictionaryOfDescriptor } from '../../catalog/types/search-objects.ts';
import type { Configuration, Dictionary } from '../../functions/search/configurations.ts';
import { CONFIGURATIONS, DICTIONARIES } from '../../functions/search/configurations.ts';
import { KINDS_IN_ORDER } from '../../functions/search/tokens.ts';
import type { Identify, Introspection } from '../../pg-catalog/introspection.ts';
import { inSchema } from '../../pg-catalog/object-naming.ts';
import { ofNonRelations } from '../../pg-catalog/row-sources.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import {
  DEFAULT_PARSER_OID,
  SHIPPED_CONFIGURATIONS,
  SHIPPED_DICTIONARIES,
} from '../../types/search/shipped.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { REGCONFIG, REGDICTIONARY } from '../../types/sql-type.ts';

export const CONFIGURATION_INTROSPECTION: Introspection = {
  rows: {
    pg_ts_config: [ofNonRelations(configurationRows)],
    pg_ts_config_map: [ofNonRelations(mappingRows)],
    pg_ts_parser: [ofNonRelations(parserRows)],
  },
  identities: { [CLASS.configuration]: identifyAs(REGCONFIG) },
  addresses: {},
};

export const DICTIONARY_INTROSPECTION: Introspection = {
  rows: {
    pg_ts_dict: [ofNonRelations(dictionaryRows)],
    pg_ts_template: [ofNonRelations(templateRows)],
  },
  identities: { [CLASS.dictionary]: identifyAs(REGDICTIONARY) },
  addresses: {},
};

function identifyAs(aliasType: SqlType): Identify {
  return ({ searchObjects }, shown, { catalog, object }) => {
    const found = searchObjects.find((each) => each.id === object && classOf(each) === catalog);
    return found && inSchema(found.kind, found, shown.nameOf(aliasType.oid, object));
  };
}

export const TEMPLATE_OIDS = { simple: 3727, snowball: 13_150, unaccent: 13_299 } as const;

/**
 * Returns the schema OID of a built-in dictionary or template. For `unaccent`, that is the extension's schema, or
 * undefined if the extension is not installed.
 */
function namespaceOf(schema: SchemaSnapshot, name: string): number | undefined {
  const home =
    name === 'unaccent'
      ? schema.extensions.find((each) => each.name === name)?.schema
      : 'pg_catalog';
  return home === undefined ? undefined : schema.schemaOid(home);
}

function* parserRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  yield {
    oid: DEFAULT_PARSER_OID,
    prsname: 'default',
    prsnamespace: schema.schemaOid('pg_catalog'),
  };
}

function* templateRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const [tmplname, oid] of Object.entries(TEMPLATE_OIDS)) {
    const tmplnamespace = namespaceOf(schema, tmplname);
    if (tmplnamespace !== undefined) yield { oid, tmplname, tmplnamespace };
  }
}

function dictionaryRow({ oid, template, options }: Dictionary): SystemRow {
  const listed = Object.entries(options).map(([name, value]) => `${name} = '${value}'`);
  const dictinitoption = listed.length === 0 ? undefined : listed.join(', ');
  return { oid, dicttemplate: TEMPLATE_OIDS[template], dictinitoption };
}

function* dictionaryRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const made of schema.searchObjects) {
    if (made.kind !== 'text search dictionary') continue;
    const place = { dictname: made.name, dictnamespace: schema.schemaOid(made.schema) };
    yield { ...dictionaryRow(dictionaryOfDescriptor(made)), ...place, dictowner: ownerOf(made) };
  }
  for (const [dictname, oid] of SHIPPED_DICTIONARIES) {
    const dictnamespace = namespaceOf(schema, dictname);
    if (dictnamespace === undefined) continue;
    yield {
      ...dictionaryRow(must(DICTIONARIES.get(oid))),
      dictname,
      dictnamespace,
      dictowner: BOOTSTRAP,
    };
  }
}

function* configurationRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  const cfgnamespace = schema.schemaOid('pg_catalog');
  for (const [cfgname, oid] of SHIPPED_CONFIGURATIONS) {
    yield { oid, cfgname, cfgnamespace, cfgowner: BOOTSTRAP, cfgparser: DEFAULT_PARSER_OID };
  }
  for (const made of userConfigurations(schema)) {
    const place = { cfgname: made.name, cfgnamespace: schema.schemaOid(made.schema) };
    yield { oid: made.id, ...place, cfgowner: ownerOf(made), cfgparser: DEFAULT_PARSER_OID };
  }
}

function mappingsOf(mapcfg: number, configuration: Configuration): SystemRow[] {
  return KINDS_IN_ORDER.flatMap((kind, i) =>
    (configuration[kind] ?? []).map(({ oid }, place) => {
      return { mapcfg, maptokentype: i + 1, mapseqno: place + 1, mapdict: oid };
    }),
  );
}

function* mappingRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const { id, mappings } of userConfigurations(schema)) yield* mappingsOf(id, mappings);
  for (const [oid, configuration] of CONFIGURATIONS) yield* mappingsOf(oid, configuration);
}

function userConfigurations({ searchObjects }: SchemaSnapshot): ConfigurationDescriptor[] {
  return searchObjects.flatMap((each) => asConfiguration(each) ?? []);
}
