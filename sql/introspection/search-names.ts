/** The names of text search configurations and dictionaries, for regconfig and regdictionary. */
import { SqlError } from '../errors/sql-error.ts';
import { shippedName, shippedOid } from '../types/search/shipped.ts';
import type { Naming } from './object-names.ts';

export function searchNaming(type: number, what: string): Naming {
  return {
    nameOf: (oid) => shippedName(type, oid),
    oidOf: (text) => shippedOid(type, text),
    missing: (text) => new SqlError('42704', `text search ${what} "${text}" does not exist`),
  };
}
