/** Configurations and dictionaries by their OIDs. */
import { SqlError } from '../../errors/sql-error.ts';
import type { Datum } from '../../types/datum.ts';
import { NamedOid } from '../../types/datum.ts';
import { shippedOid } from '../../types/search/shipped.ts';
import { REGCONFIG } from '../../types/sql-type.ts';
import type { EvalContext } from '../eval-context.ts';
import type { Configuration, Dictionary } from './configurations.ts';
import { CONFIGURATIONS, DICTIONARIES } from './configurations.ts';

function byOid<T>(known: ReadonlyMap<number, T>, what: string, datum: Datum | undefined): T {
  const oid = datum instanceof NamedOid ? datum.oid : (datum as number);
  const found = known.get(oid);
  if (found !== undefined) return found;
  throw new SqlError('42704', `text search ${what} with OID ${oid} does not exist`);
}

export function configurationOf(oid: Datum | undefined): Configuration {
  return byOid(CONFIGURATIONS, 'configuration', oid);
}

export function dictionaryOf(oid: Datum | undefined): Dictionary {
  return byOid(DICTIONARIES, 'dictionary', oid);
}

export function configurationNamed(name: string, ctx: EvalContext): number {
  return shippedOid(REGCONFIG.oid, name) ?? ctx.objectNames.oidOf(REGCONFIG.oid, name);
}

/** That of the session. */
export function currentConfiguration(ctx: EvalContext): number {
  return configurationNamed(ctx.setting('default_text_search_config') ?? '', ctx);
}
