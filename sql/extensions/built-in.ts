/**
 * The extensions whose code is part of the server's core. Stored SQL may call their functions without CREATE EXTENSION,
 * so those are built-in functions. The members that CREATE EXTENSION stores only give them a schema, privileges and
 * dependents. `coord` and `pg_stat_statements` have installers in sql/objects/extension.
 */
import { moduleOf } from '../types/modules/all-modules.ts';
import { HSTORE_TYPE } from '../types/modules/hstore.ts';
import { CITEXT } from '../types/sql-type.ts';
import { HSTORE_GROUP } from '../functions/groups/hstore.ts';
import { extensionOfFunction } from '../functions/extension-functions.ts';
import { functionsWhere } from '../functions/scalar-functions.ts';
import { TRIGRAM_GROUP } from '../functions/groups/trigrams.ts';
import { must } from '../../base/assert.ts';
import type { Extension, ExtensionRoutines } from './extension.ts';

function builtIn(
  name: string,
  version: string,
  comment: string,
  rest?: Partial<Extension>,
): Extension {
  return {
    name,
    version,
    comment,
    isTrusted: true,
    isBuiltIn: true,
    routines: () => functionsOf(name),
    ...rest,
  };
}

function functionsOf(extension: string): ExtensionRoutines {
  return functionsWhere((name) => extensionOfFunction(name) === extension);
}

const OWN_INSTALLER = { isTrusted: false, routines: () => ({}) };

export const BUILT_IN_EXTENSIONS: readonly Extension[] = [
  builtIn('btree_gin', '1.3', 'support for indexing common datatypes in GIN'),
  builtIn('btree_gist', '1.7', 'support for indexing common datatypes in GiST'),
  builtIn('citext', '1.6', 'data type for case-insensitive character strings', {
    types: [moduleOf(CITEXT)],
  }),
  builtIn(
    'coord',
    '1.0',
    'watches, leases, locks with fencing, and the keys of etcd',
    OWN_INSTALLER,
  ),
  builtIn('hstore', '1.8', 'data type for sets of key-value pairs', {
    types: [HSTORE_TYPE],
    // The binder treats `#=` specially.
    routines: () => ({
      ...HSTORE_GROUP,
      operators: must(HSTORE_GROUP.operators).filter(({ symbol }) => symbol !== '#='),
    }),
  }),
  builtIn(
    'pg_stat_statements',
    '1.10',
    'execution counts and timings of SQL statements',
    OWN_INSTALLER,
  ),
  builtIn('pg_trgm', '1.6', 'text similarity measurement and index searching based on trigrams', {
    routines: () => ({ ...functionsOf('pg_trgm'), operators: must(TRIGRAM_GROUP.operators) }),
  }),
  builtIn('pgcrypto', '1.3', 'cryptographic functions'),
  builtIn('plpgsql', '1.0', 'PL/pgSQL procedural language'),
  builtIn(
    'tablefunc',
    '1.0',
    'pivot tables (crosstab), tree traversal (connectby) and normally distributed random numbers',
  ),
  builtIn('unaccent', '1.1', 'text search dictionary that removes accents'),
  builtIn('uuid-ossp', '1.1', 'generate universally unique identifiers (UUIDs)'),
];
