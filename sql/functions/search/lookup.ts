/** Looks up text search configurations and dictionaries by OID. */
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Datum } from '../../types/datum.ts';
import { NamedOid } from '../../types/datum.ts';
import { shippedOid } from '../../types/search/shipped.ts';
import { REGCONFIG } from '../../types/sql-type.ts';
import type { CatalogContext, SettingsContext } from '../eval-context.ts';
import type { Configuration, Dictionary } from './configurations.ts';
import { CONFIGURATIONS, DICTIONARIES } from './configurations.ts';

/** A `regconfig` argument that the binder has already resolved, so it needs no catalog lookup at run time. */
export class DefinedConfiguration extends NamedOid {
  readonly mappings: Configuration;

  constructor(oid: number, name: string, mappings: Configuration) {
    super(oid, name);
    this.mappings = mappings;
  }
}

function oidIn(datum: Datum | undefined): number {
  return datum instanceof NamedOid ? datum.oid : (datum as number);
}

function missing(what: string, oid: number): never {
  throw new SqlError('42704', `text search ${what} with OID ${oid} does not exist`);
}

export function configurationOf(datum: Datum | undefined, ctx: CatalogContext): Configuration {
  if (datum instanceof DefinedConfiguration) return datum.mappings;
  const oid = oidIn(datum);
  return (
    CONFIGURATIONS.get(oid) ??
    ctx.objectNames.search.configuration(oid) ??
    missing('configuration', oid)
  );
}

export function dictionaryOf(datum: Datum | undefined, ctx: CatalogContext): Dictionary {
  const oid = oidIn(datum);
  return (
    DICTIONARIES.get(oid) ?? ctx.objectNames.search.dictionary(oid) ?? missing('dictionary', oid)
  );
}

/** Returns the OID of the session's `default_text_search_config`, which is always a built-in configuration. */
export function currentConfiguration(ctx: CatalogContext & SettingsContext): number {
  return must(shippedOid(REGCONFIG.oid, ctx.setting('default_text_search_config') ?? ''));
}
