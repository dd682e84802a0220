/**
 * Text search configurations and dictionaries that somebody has made. A configuration holds what its dictionaries say, and an
 * index or a generated column holds the configurations that it names: so all that makes an entry is in the table.
 */
import type { Configuration, Dictionary } from '../functions/search/configurations.ts';
import type { SearchObjectType } from '../parser/ast-search.ts';
import type { Descriptor, TableDescriptor } from './descriptors.ts';
import type { Owned } from './roles/rights.ts';
import { notSupported } from '../errors/sql-error.ts';

interface Made extends Owned {
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly comment?: string | undefined;
}

export interface ConfigurationDescriptor extends Made {
  readonly kind: 'text search configuration';
  readonly mappings: Configuration;
}

export interface DictionaryDescriptor extends Made, Omit<Dictionary, 'oid'> {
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

/** Each kind has names of its own in the catalog: as that of a type which none can have. */
export function searchKeyName(kind: SearchObjectType, name: string): string {
  return `\0${kind}\0${name}`;
}

export function configurationKeyName(name: string): string {
  return searchKeyName('text search configuration', name);
}

export function dictionaryOfDescriptor({
  id,
  template,
  options,
}: DictionaryDescriptor): Dictionary {
  return { oid: id, template, options };
}

/** A table, and what an expression names that is about to become part of it. */
export interface TableNaming extends TableDescriptor {
  readonly configurations?: readonly ConfigurationDescriptor[] | undefined;
}

/** Where an expression of a table is bound: the configurations that it can name. */
export function findHeld(table: TableNaming): FindConfiguration {
  return (schema, name) => {
    const found = configurationsHeldBy(table).find(
      (each) => each.schema === schema && each.name === name,
    );
    if (found !== undefined) return found;
    const hint = 'Of the expressions of a table only those of indexes and generated columns can.';
    throw notSupported(`text search configuration "${name}" cannot be named here`, hint);
  };
}

function configurationsHeldBy(table: TableNaming): readonly ConfigurationDescriptor[] {
  const expressions = table.indexes.flatMap(({ columns }) =>
    columns.map(({ expression }) => expression),
  );
  return [table, ...table.columns, ...expressions].flatMap((each) => each?.configurations ?? []);
}
