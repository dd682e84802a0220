/**
 * CREATE, ALTER and DROP COLLATION. A column's type embeds a copy of its collation, so renaming a collation changes
 * every table that uses it. No stored data depends on a collation's rules (ADR 0025).
 */
import type { Steps } from '../../../base/steps.ts';
import { SYSTEM_COLLATIONS, collationFor } from '../../catalog/types/collations.ts';
import type { Address } from '../../catalog/dependencies.ts';
import { addressOf } from '../../catalog/dependencies.ts';
import type { CollationDescriptor } from '../../catalog/descriptors.ts';
import { keyName } from '../../catalog/namespaces.ts';
import { alterObject } from '../../ddl/alter-object.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type {
  AlterCollation,
  CreateCollation,
  StorageParameter,
} from '../../parser/ast/ast-schema.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import { TEXT } from '../../types/sql-type.ts';
import { checkLocale } from '../../types/text/collation.ts';
import { findCollation } from './find-collation.ts';
import { ownedByUser } from '../role/owners.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { writtenName } from '../../ddl/names/schema-names.ts';

const OPTIONS = new Set([
  'locale',
  'lc_collate',
  'lc_ctype',
  'provider',
  'deterministic',
  'version',
]);

export function* createCollation(editor: SchemaEditor, statement: CreateCollation): Steps<void> {
  const { name } = statement.name;
  const schema = yield* editor.creationSchema(statement.name);
  const locale = yield* localeOf(editor, statement);
  if (yield* editor.isNameTaken(schema, keyName('collation', name))) {
    const message = `collation "${name}" already exists`;
    if (!statement.ifNotExists) throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
    editor.ports.notice('42710', `${message}, skipping`);
    return;
  }
  const id = yield* editor.newObjectId();
  yield* editor.takeName(schema, keyName('collation', name), { kind: 'collation', id });
  const { owner } = yield* ownedByUser(editor, 'T', undefined);
  const owned = owner === undefined ? {} : { owner };
  yield* editor.write({ kind: 'collation', id, schema, name, version: 1, locale, ...owned });
}

function* localeOf(
  editor: SchemaEditor,
  { from, options }: CreateCollation,
): Steps<string | undefined> {
  if (from !== undefined) {
    const found = yield* findCollation(editor, from);
    if (found.name !== 'default') return found.locale;
    throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, 'collation "default" cannot be copied');
  }
  const given = read(editor, options);
  const provider = given.get('provider') ?? 'libc';
  if (provider !== 'icu' && provider !== 'libc') {
    throw wrongDefinition(`unrecognized collation provider: ${provider}`);
  }
  const isDeterministic = /^(true|on|1|yes)$/i.test(given.get('deterministic') ?? 'true');
  if (!isDeterministic && provider === 'libc') {
    throw notSupported('nondeterministic collations not supported with this provider');
  }
  if (!isDeterministic) {
    const hint = 'Use citext, or a unique index on lower(...).';
    throw notSupported('nondeterministic collations are not supported', hint);
  }
  const locale = given.get('locale');
  if (provider === 'icu') {
    if (locale === undefined) throw wrongDefinition('parameter "locale" must be specified');
    checkLocale(locale);
    return locale;
  }
  for (const part of ['lc_collate', 'lc_ctype']) {
    const value = given.get(part) ?? locale;
    if (value === undefined) throw wrongDefinition(`parameter "${part}" must be specified`);
    if (collationFor(value, TEXT).locale !== undefined) {
      throw notSupported(`locale "${value}" is not supported`);
    }
  }
  return undefined;
}

function read(
  editor: SchemaEditor,
  options: readonly StorageParameter[],
): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  const redundant = 'conflicting or redundant options';
  for (const { name, value, position } of options) {
    editor.ports.at(position, () => {
      if (!OPTIONS.has(name)) {
        const message = `collation attribute "${name}" not recognized`;
        throw new SqlError(SQLSTATE.SYNTAX_ERROR, message);
      }
      if (found.has(name)) throw new SqlError(SQLSTATE.SYNTAX_ERROR, redundant);
    });
    found.set(name, value ?? 'true');
  }
  if (found.has('locale') && (found.has('lc_collate') || found.has('lc_ctype'))) {
    const detail = 'LOCALE cannot be specified together with LC_COLLATE or LC_CTYPE.';
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, redundant, { detail });
  }
  return found;
}

function wrongDefinition(message: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
}

function* requireCollation(editor: SchemaEditor, name: QualifiedName): Steps<CollationDescriptor> {
  const made = yield* editor.findCollation(name.schema, name.name);
  if (made !== undefined) return made;
  const isOfSystem = name.schema === undefined || name.schema === 'pg_catalog';
  if (isOfSystem && SYSTEM_COLLATIONS.has(name.name)) {
    throw notSupported(`changing collation "${name.name}" is not supported`);
  }
  throw yield* editor.notFoundError(name, undefinedCollation(name));
}

function undefinedCollation(name: QualifiedName): SqlError {
  const message = `collation "${writtenName(name)}" for encoding "UTF8" does not exist`;
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
}

export function* alterCollation(
  editor: SchemaEditor,
  { name, change }: AlterCollation,
): Steps<void> {
  const before = yield* requireCollation(editor, name);
  yield* editor.requireOwner(before);
  if (change.kind === 'refresh version') editor.ports.notice('00000', 'version has not changed');
  else yield* alterObject(editor, before, change);
}

export function* collationToDrop(
  editor: SchemaEditor,
  name: QualifiedName,
  ifExists: boolean,
): Steps<Address | undefined> {
  if (ifExists && (yield* editor.findCollation(name.schema, name.name)) === undefined) {
    editor.ports.notice('00000', `collation "${writtenName(name)}" does not exist, skipping`);
    return undefined;
  }
  const collation = yield* requireCollation(editor, name);
  yield* editor.requireDropPrivilege(collation);
  return addressOf(collation);
}
