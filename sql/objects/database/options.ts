/** The options of CREATE and ALTER DATABASE. All databases have the same encoding and tablespace. */
import type { Database } from '../../catalog/roles/roles-descriptor.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SqlState } from '../../errors/sqlstate.ts';
import type { DatabaseOption } from '../../parser/ast/ast-databases.ts';
import { encodingName } from '../../types/text/encoding.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

const LOCALES =
  'locale lc_collate lc_ctype locale_provider icu_locale icu_rules builtin_locale'.split(' ');
const CHANGEABLE = [
  'allow_connections',
  'connection_limit',
  'is_template',
  'tablespace',
  ...LOCALES,
];
const CREATE_OPTIONS = [
  ...CHANGEABLE,
  ...'owner template encoding strategy collation_version oid'.split(' '),
];
const UTF8_CODE = '6';

export class DatabaseOptions {
  readonly #editor: SchemaEditor;
  readonly #given = new Map<string, DatabaseOption>();

  /** Validates the options. Throws 42601 for an unknown or repeated option. */
  constructor(editor: SchemaEditor, options: readonly DatabaseOption[], isNew: boolean) {
    this.#editor = editor;
    for (const option of options) {
      const { name } = option;
      if (!(isNew ? CREATE_OPTIONS : CHANGEABLE).includes(name)) {
        this.#refuse(option, SQLSTATE.SYNTAX_ERROR, `option "${name}" not recognized`);
      }
      if (this.#given.has(name)) {
        this.#refuse(option, SQLSTATE.SYNTAX_ERROR, 'conflicting or redundant options');
      }
      this.#given.set(name, option);
    }
    this.#checkEncoding();
    this.#checkPlace();
  }

  /** Returns an option's value, or undefined if the option was omitted or given as DEFAULT. */
  value(name: string): string | undefined {
    return this.#given.get(name)?.value;
  }

  appliedTo(database: Database): Database {
    return {
      ...database,
      isTemplate: this.#boolean('is_template') ?? database.isTemplate,
      allowsConnections: this.#boolean('allow_connections') ?? database.allowsConnections,
      connectionLimit: this.#limit() ?? database.connectionLimit,
    };
  }

  #boolean(name: string): boolean | undefined {
    const value = this.value(name)?.toLowerCase();
    if (value === undefined) return undefined;
    if (['true', 'on', '1'].includes(value)) return true;
    if (['false', 'off', '0'].includes(value)) return false;
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, `${name} requires a Boolean value`);
  }

  #limit(): number | undefined {
    const option = this.#given.get('connection_limit');
    if (option?.value === undefined) return undefined;
    const limit = Number(option.value);
    if (!option.isNumber || limit !== (limit | 0) || option.value.includes('.')) {
      throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'connection_limit requires an integer value');
    }
    if (limit >= -1) return limit;
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, `invalid connection limit: ${limit}`);
  }

  #checkEncoding(): void {
    const option = this.#given.get('encoding');
    if (option?.value === undefined) return;
    const { value, isNumber } = option;
    if (isNumber ? value === UTF8_CODE : encodingName(value) === 'UTF8') return;
    if (!isNumber && encodingName(value) === undefined) {
      this.#refuse(option, SQLSTATE.UNDEFINED_OBJECT, `${value} is not a valid encoding name`);
    }
    throw notSupported(
      `database encoding ${value} is not supported`,
      'Create the database with encoding UTF8. Clients can use a different client_encoding.',
    );
  }

  #checkPlace(): void {
    const invalid = SQLSTATE.INVALID_PARAMETER_VALUE;
    const tablespace = this.value('tablespace') ?? 'pg_default';
    if (tablespace === 'pg_global') {
      throw new SqlError(invalid, 'pg_global cannot be used as default tablespace');
    }
    if (tablespace !== 'pg_default') {
      throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `tablespace "${tablespace}" does not exist`);
    }
    const strategy = this.value('strategy') ?? 'wal_log';
    if (!/^(wal_log|file_copy)$/i.test(strategy)) {
      throw new SqlError(invalid, `invalid create database strategy "${strategy}"`, {
        hint: 'Valid strategies are "wal_log" and "file_copy".',
      });
    }
    if (this.value('oid') !== undefined) {
      throw notSupported('choosing the OID of a database is not supported', 'Omit the OID option.');
    }
  }

  #refuse({ position }: DatabaseOption, sqlState: SqlState, message: string): void {
    this.#editor.ports.at(position, () => {
      throw new SqlError(sqlState, message);
    });
  }
}
