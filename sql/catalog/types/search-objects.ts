/**
 * Descriptors of user-defined text search configurations and dictionaries. A configuration embeds the definitions of
 * its dictionaries, and an index or generated column embeds the configurations that it names. The table descriptor
 * alone is therefore enough to compute an index entry.
 */
import type { Configuration, Dictionary } from '../../functions/search/configurations.ts';
import type { Descriptor, TableDescriptor } from '../descriptors.ts';
import type { Owned } from '../roles/role-privileges.ts';
import { notSupported } from '../../errors/sql-error.ts';

interface SearchObjectBase extends Owned {
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly comment?: string | undefined;
}

export interface ConfigurationDescriptor extends SearchObjectBase {
  readonly kind: 'text search configuration';
  readonly mappings: Configuration;
}

export interface DictionaryDescriptor extends SearchObjectBase, Omit<Dictionary, 'oid'> {
  readonly kind: 'text search dictionary';
}

export type SearchDescriptor = ConfigurationDescriptor | DictionaryDescriptor;

export type FindConfiguration = (
  schema: string | undefined,
  name: string,
) => ConfigurationDescriptor | undefined;

export function isSearchObject(found: Descriptor | undefined): found is SearchDescriptor {
  return found?.kind === 'text search configuration' || found?.kind === 'text search dictionary';
}

export function asConfiguration(
  found: Descriptor | undefined,
): ConfigurationDescriptor | undefined {
  return found?.kind === 'text search configuration' ? found : undefined;
}

export function dictionaryOfDescriptor({
  id,
  template,
  options,
}: DictionaryDescriptor): Dictionary {
  return { oid: id, template, options };
}

/** A table, plus the configurations named by an expression that is about to be added to it. */
export interface TableWithConfigurations extends TableDescriptor {
  readonly configurations?: readonly ConfigurationDescriptor[] | undefined;
}

/**
 * Returns the configuration lookup for binding a table's expressions. It finds only the configurations embedded in the
 * table.
 */
export function embeddedConfigurationLookup(table: TableWithConfigurations): FindConfiguration {
  return (schema, name) => {
    const found = configurationsEmbeddedIn(table).find(
      (each) => each.schema === schema && each.name === name,
    );
    if (found !== undefined) return found;
    const hint =
      'In a table definition, only indexes and generated columns can use a user-defined configuration.';
    throw notSupported(
      `text search configuration "${name}" cannot be used in this expression`,
      hint,
    );
  };
}

function configurationsEmbeddedIn(
  table: TableWithConfigurations,
): readonly ConfigurationDescriptor[] {
  const expressions = table.indexes.flatMap(({ columns }) =>
    columns.map(({ expression }) => expression),
  );
  return [table, ...table.columns, ...expressions].flatMap((each) => each?.configurations ?? []);
}

export function mapDictionaries(
  mappings: Configuration,
  map: (dictionary: Dictionary) => Dictionary,
): Configuration {
  return Object.fromEntries(
    Object.entries(mappings).map(([token, list]) => [token, list.map(map)]),
  );
}
