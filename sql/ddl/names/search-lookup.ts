/** Looks up text search configurations and dictionaries by name, within the transaction of a schema change. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { configurationNamedBy, configurationText } from '../../binder/calls/search-calls.ts';
import type {
  ConfigurationDescriptor,
  SearchDescriptor,
} from '../../catalog/types/search-objects.ts';
import {
  asConfiguration,
  dictionaryOfDescriptor,
  isSearchObject,
} from '../../catalog/types/search-objects.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Configuration, Dictionary } from '../../functions/search/configurations.ts';
import { CONFIGURATIONS, DICTIONARIES } from '../../functions/search/configurations.ts';
import type { SearchObjectType } from '../../parser/ast/ast-search.ts';
import type { Expr } from '../../parser/ast/ast.ts';
import { SHIPPED_CONFIGURATIONS, SHIPPED_DICTIONARIES } from '../../types/search/shipped.ts';
import type { SchemaEditor } from '../schema-editor.ts';

interface Name {
  readonly schema: string | undefined;
  readonly name: string;
}

export function* findUserDefined(
  editor: SchemaEditor,
  kind: SearchObjectType,
  name: Name,
): Steps<SearchDescriptor | undefined> {
  const found = yield* editor.findIn(kind, name);
  return isSearchObject(found) ? found : undefined;
}

export function undefinedSearchObject(kind: string, { schema, name }: Name): SqlError {
  const shown = schema === undefined ? name : `${schema}.${name}`;
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, `${kind} "${shown}" does not exist`);
}

/**
 * Returns whether the name's schema allows it to refer to a built-in text search object. `unaccent` also requires its
 * extension to be installed.
 */
export function* mayBeBuiltIn({ ports }: SchemaEditor, { schema, name }: Name): Steps<boolean> {
  if (name !== 'unaccent') return schema === undefined || schema === 'pg_catalog';
  const extension = (yield* ports.catalog.entries.extensions()).find((each) => each.name === name);
  return extension !== undefined && (schema ?? extension.schema) === extension.schema;
}

export function* builtInOid(
  editor: SchemaEditor,
  kind: SearchObjectType,
  name: Name,
): Steps<number | undefined> {
  const oids = kind === 'text search dictionary' ? SHIPPED_DICTIONARIES : SHIPPED_CONFIGURATIONS;
  return (yield* mayBeBuiltIn(editor, name)) ? oids.get(name.name) : undefined;
}

export function* requireConfiguration(editor: SchemaEditor, name: Name): Steps<Configuration> {
  const kind = 'text search configuration';
  const oid = yield* builtInOid(editor, kind, name);
  if (oid !== undefined) return must(CONFIGURATIONS.get(oid));
  const made = yield* findUserDefined(editor, kind, name);
  if (made?.kind !== kind) throw undefinedSearchObject(kind, name);
  return made.mappings;
}

export function* requireDictionary(editor: SchemaEditor, name: Name): Steps<Dictionary> {
  const kind = 'text search dictionary';
  const oid = yield* builtInOid(editor, kind, name);
  if (oid !== undefined) return must(DICTIONARIES.get(oid));
  const made = yield* findUserDefined(editor, kind, name);
  if (made?.kind !== kind) throw undefinedSearchObject(kind, name);
  return dictionaryOfDescriptor(made);
}

/** Matches the name and argument count of the functions whose first argument is a text search configuration. */
const CONFIGURED = /^(to_tsvector 2|jsonb?_to_tsvector 3|\w*to_tsquery 2)$/;

function callsIn(node: unknown): Extract<Expr, { kind: 'function call' }>[] {
  if (typeof node !== 'object' || node === null) return [];
  const expr = node as Expr;
  const isOne =
    expr.kind === 'function call' && CONFIGURED.test(`${expr.name} ${expr.args.length}`);
  return [...(isOne ? [expr] : []), ...Object.values(node).flatMap(callsIn)];
}

/**
 * Prepares an expression to be stored in a table descriptor, by schema-qualifying the user-defined text search
 * configurations that it names. Also returns those configurations.
 */
export function* withConfigurations(
  editor: SchemaEditor,
  written: Expr,
): Steps<{ readonly expr: Expr; readonly configurations: ConfigurationDescriptor[] | undefined }> {
  const kind = 'text search configuration';
  const expr = callsIn(written).length === 0 ? written : structuredClone(written);
  const configurations: ConfigurationDescriptor[] = [];
  for (const { args } of callsIn(expr)) {
    const named = configurationNamedBy(args[0]);
    if (named === undefined) continue;
    const made = asConfiguration(yield* findUserDefined(editor, kind, named));
    if (made === undefined) throw undefinedSearchObject(kind, named);
    Object.assign(named.literal, { value: configurationText(made) });
    configurations.push(made);
  }
  return { expr, configurations: configurations.length === 0 ? undefined : configurations };
}
